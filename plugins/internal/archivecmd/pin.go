package archivecmd

import "strings"

// Pin names a state of an archive for commands that run later, or on other hosts.
type Pin struct {
	URL    string // selects the same state again
	Moving bool   // the user's own argument depends on the clock, as @-10s and @now do
}

// isMoving reports whether the text after the @ is relative to the clock.
func isMoving(moment string) bool { return moment == "now" || strings.HasPrefix(moment, "-") }

// Pin returns the pin for the snapshot at path, or the zero value if path is not a moment of an archive.
func (a *Access) Pin(path string) Pin {
	if a.fetcher == nil {
		return Pin{}
	}
	a.fetcher.mu.Lock()
	defer a.fetcher.mu.Unlock()
	return a.fetcher.pins[path]
}
