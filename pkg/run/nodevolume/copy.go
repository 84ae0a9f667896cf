package nodevolume

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// ErrWritten is returned if etcd writes to its database during a copy.
var ErrWritten = errors.New("etcd has written to its database while it was copied")

// Copy copies the data of a member into an empty directory, although an etcd has locked it. An etcd that starts without a
// quorum does not answer, and changes nothing. The copy equals the files after a power failure, because the log is copied
// after the database, and etcd only appends to it.
func Copy(m *node.PodMember, into string) error {
	data := m.Data.Path
	log := datadir.WALDir(m.Data.Path)
	if m.WAL != nil {
		log = m.WAL.Path
	}

	before, err := metaPages(datadir.DBPath(data))
	if err != nil {
		return err
	}

	if err := os.CopyFS(datadir.SnapDir(into), os.DirFS(datadir.SnapDir(data))); err != nil {
		return err
	}
	if err := os.CopyFS(datadir.WALDir(into), os.DirFS(log)); err != nil {
		return err
	}

	after, err := metaPages(datadir.DBPath(data))
	if err == nil && !bytes.Equal(before, after) {
		return hint.New(fmt.Errorf("%w: %s", ErrWritten, data), "it may have just started: try again")
	}
	return err
}

// metaPages returns the start of a database, which each transaction changes. A page has at most 64 KiB.
func metaPages(db string) ([]byte, error) {
	f, err := os.Open(db)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, 2*64<<10))
}
