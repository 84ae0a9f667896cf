package main

// exceptions returns what has changed on purpose since the release: the reason, and what TestReleased reports for it.
// Each of them needs an upgrade step in the changelog.
func exceptions() map[string][]string {
	return map[string][]string{}
}
