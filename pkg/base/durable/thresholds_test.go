package durable

import "testing"

func TestReserve(t *testing.T) {
	t.Parallel()
	for s, want := range map[space]int64{
		{total: 1000, free: 300}:                             200,
		{total: 1000, free: 99}:                              0,
		{total: 100 << 30, free: 3 << 30}:                    2 << 30,
		{total: 1000, free: 300, inodes: 100, freeInodes: 5}: 200,
		{total: 1000, free: 300, inodes: 100, freeInodes: 4}: 0,
	} {
		if got := s.spare(); got != want {
			t.Errorf("%+v: %d bytes, want %d", s, got, want)
		}
	}
}
