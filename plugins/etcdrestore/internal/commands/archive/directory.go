package archive

import (
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archiveinput"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// onlyOnNodes reports whether an archive is in a directory that this machine does not have. Commands that open the
// archive do not work here then.
func onlyOnNodes(url string) bool {
	directory, err := bucket.Directory(url)
	if err != nil || directory == "" {
		return false
	}
	_, _, here := archiveinput.Named(directory)
	return !here
}

// keepPKIArguments returns the arguments with which archive keep-pki works on this machine.
func keepPKIArguments(url string, now time.Time) string {
	if onlyOnNodes(url) {
		return "--to pki-" + now.Format("20060102-150405") + ".age"
	}
	return output.Quote(url)
}
