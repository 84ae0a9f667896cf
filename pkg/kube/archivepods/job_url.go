package archivepods

import (
	"cmp"
	"path"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// NormalURL returns the same text for all spellings of the URL of an archive.
func NormalURL(url string) string {
	directory, _ := bucket.Directory(url) // an invalid URL stays unchanged
	if directory != "" {
		directory = path.Clean(directory)
	}
	return strings.TrimRight(cmp.Or(directory, url), "/")
}
