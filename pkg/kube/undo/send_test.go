package undo

import "testing"

func TestShortList(t *testing.T) {
	t.Parallel()
	for most, want := range map[int]string{16: "db-0, db-1, db-2", 15: "db-0, db-1 and 1 more", 2: "db… and 2 more"} {
		if got := shortList([]string{"db-0", "db-1", "db-2"}, most); got != want {
			t.Errorf("%d bytes: got %q, want %q", most, got, want)
		}
	}
}
