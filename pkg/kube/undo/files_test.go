package undo

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestExpireHistoryFiles checks which files stay on both sides of each limit, and that RemoveHistoryFiles removes those.
func TestExpireHistoryFiles(t *testing.T) {
	path, err := NewHistoryPath()
	kit.Must(t, err)
	dir := filepath.Dir(path)

	const margin = 10 * time.Minute
	for _, tc := range []struct {
		ages    []time.Duration // the oldest first
		expired int
	}{
		{[]time.Duration{scratch.Retention + margin, scratch.Retention - margin}, 1},
		{slices.Repeat([]time.Duration{protected - margin}, 2*mostOlder), 0},
		{slices.Repeat([]time.Duration{protected + margin}, mostOlder), 0},
		{slices.Repeat([]time.Duration{protected + margin}, mostOlder+2), 2},
	} {
		var files []string
		for n, age := range tc.ages {
			file, at := filepath.Join(dir, fmt.Sprintf("undo-etcd-%02d.db", n)), time.Now().Add(-age)
			kit.Must(t, os.WriteFile(file, nil, 0o600), os.Chtimes(file, at, at))
			files = append(files, file)
		}

		ExpireHistoryFiles()
		removed, err := RemoveHistoryFiles()
		left, readErr := os.ReadDir(dir)
		kit.Must(t, err, readErr)
		if !slices.Equal(removed, files[tc.expired:]) || len(left) > 0 {
			t.Errorf("%v: %q had stayed, and %v are left", tc.ages, removed, left)
		}
	}
}
