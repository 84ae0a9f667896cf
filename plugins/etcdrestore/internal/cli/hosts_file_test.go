package cli

import "testing"

// Windows reports 0666 for the file that the command hosts has written.
func TestOthersMayWrite(t *testing.T) {
	t.Parallel()
	for goos, want := range map[string]bool{"linux": true, "darwin": true, "windows": false} {
		if got := othersMayWrite(0o666, goos); got != want {
			t.Errorf("%s: %t", goos, got)
		}
	}
}
