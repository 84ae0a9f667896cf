package main

// exceptions returns what has changed on purpose since the release: the reason, and what TestReleased reports for it.
// Each of them needs an upgrade step in the changelog.
func exceptions() map[string][]string {
	return map[string][]string{
		"a dry run that ignores the installed archivers hides refusals, and its objects switch settings off": {
			`kubectl etcd-restore archive install --dry-run without a value: was "client", is "server"`,
		},
	}
}
