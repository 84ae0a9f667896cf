package node

import (
	"errors"
	"io/fs"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
)

// doubtHidden replaces the errors about missing files that a confined helper pod cannot see, because they may exist on the
// node.
func (f *Facts) doubtHidden() {
	errs := []*error{&f.Manifests.Err, &f.Etcd.Err, &f.Kubelet.ConfigErr, &f.Live.Err}
	for i := range f.Certificates {
		errs = append(errs, &f.Certificates[i].Err)
	}

	for _, err := range errs {
		failed, is := errors.AsType[*fs.PathError](*err)
		if is && errors.Is(failed, fs.ErrNotExist) && disk.IsHidden(failed.Path) {
			*err = disk.HiddenError(failed.Path)
		}
	}

	if f.Data.Dir.isHidden() {
		f.Data.Dir.Err = disk.HiddenError(f.Data.Dir.Path)
		f.Data.Err = f.Data.Dir.Err
	}
	if wal := f.Data.WAL; wal != nil && wal.isHidden() {
		wal.Err = disk.HiddenError(wal.Path)
		f.Data.SourceErr = wal.Err
	}

	if socket := strings.TrimPrefix(f.Runtime.Endpoint, "unix://"); f.Runtime.Err != nil && disk.IsHidden(socket) {
		f.Runtime.Err = disk.HiddenError(socket)
	}
}

// isHidden reports whether the directory was not found because a confined helper pod cannot see it.
func (d *Directory) isHidden() bool {
	return errors.Is(d.Err, fs.ErrNotExist) && disk.IsHidden(d.Local)
}
