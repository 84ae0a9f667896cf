//go:build !linux

package barrier

// readOnly returns false, because nodes run Linux.
func readOnly(string) bool { return false }
