package service

import "testing"

func TestAbridgeKeepsWords(t *testing.T) {
	t.Parallel()
	const message = "failed to reserve the name etcd-cp1 for the sandbox 01234567890123456789"
	for width, want := range map[int]string{
		40: "failed to reserve … 01234567890123456789",
		30: "failed … 01234567890123456789",
		13: "faile … 56789",
	} {
		if got := AbridgeError(message, width); got != want {
			t.Errorf("%d: got %q, want %q", width, got, want)
		}
	}
}
