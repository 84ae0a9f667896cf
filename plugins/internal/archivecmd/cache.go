package archivecmd

import (
	"fmt"
	"os"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/base/secretpath"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Cached is an annotation for the commands that plan or run a restore. They share their downloads from archives.
// Commands that test an archive must not have it.
const Cached = "keeps its downloads"

// cacheDir returns the directory for these downloads, or "" if the user has no cache.
func cacheDir() string {
	dir, _ := secretpath.Downloads.Path()
	return dir
}

// useCache lets an archive keep its downloads, if the command is Cached. An unencrypted archive in a directory is not
// cached, because a second copy of its Secrets would save no download.
func (f *Fetcher) useCache(a *archive.Archive, url string) {
	remote := bucket.IsURL(url) && !strings.HasPrefix(url, "file:")
	if f.cache != "" && (a.Key.Encrypts() || remote) {
		a.Cache, _ = secretpath.Downloads.Create() // without the directory, nothing is cached
	}
}

// notePlainCache tells the user once that the cache gets unencrypted objects of an archive.
func (f *Fetcher) notePlainCache(a *archive.Archive) {
	if a.Cache == "" || a.Key.Encrypts() {
		return
	}
	f.notedCache.Do(func() {
		fmt.Fprintf(f.streams.ErrOut, "the download is not encrypted, and stays in %s until a complete restore or cleanup\n", output.Clean(a.Cache))
	})
}

// RemoveDownloads removes the cached objects of all archives. A command that needs one of them downloads it again.
func (a *Access) RemoveDownloads() {
	dir := cacheDir()
	if _, err := os.Lstat(dir); err != nil {
		return
	}
	if err := os.RemoveAll(dir); err != nil {
		a.warn("warning: downloaded objects of an archive remain: %v", err)
	}
}

// RemoveLeftovers removes the temporary files of killed commands, and downloads that have expired.
func RemoveLeftovers() {
	scratch.Sweep("")
	durable.SweepParts(cacheDir(), "", os.Geteuid())
	scratch.Expire(cacheDir(), nil)
}
