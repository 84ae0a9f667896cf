package archiveinput

import (
	"os"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/internal/base/scratch"
)

// Cached is an annotation for the commands that plan or run a restore. They share their downloads from encrypted archives.
// Commands that test an archive must not have it.
const Cached = "keeps its downloads"

// cacheDir returns the directory for these downloads, or "" if the user has no cache.
func cacheDir() string {
	dir, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "etcd-restore", "downloads")
}

// RemoveDownloads removes the cached objects of all archives. A command that needs one of them downloads it again.
func (a *Access) RemoveDownloads() {
	dir := cacheDir()
	if _, err := os.Lstat(dir); err != nil {
		return
	}
	if err := os.RemoveAll(dir); err != nil {
		a.warn("warning: encrypted objects of an archive remain: %v", err)
	}
}

// RemoveLeftovers removes the temporary files of killed commands, and downloads that have expired.
func RemoveLeftovers() {
	scratch.Sweep("")
	scratch.Expire(cacheDir(), nil)
}
