package node

import (
	"errors"
	"io/fs"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Only a confined pod doubts that a file outside its mounts is missing.
func TestDoubtHidden(t *testing.T) {
	missing := &fs.PathError{Op: "open", Path: "/not-mounted/file", Err: fs.ErrNotExist}
	for root, confined := range map[string]bool{"/": false, "": true} {
		t.Setenv(disk.ViewVariable, root)
		f := Facts{
			Data:         Data{Err: fs.ErrNotExist, Dir: Directory{Local: missing.Path, Err: fs.ErrNotExist}},
			Kubelet:      Kubelet{ConfigErr: missing},
			Certificates: []Certificate{{Err: missing}},
			Runtime:      Runtime{Endpoint: "unix://" + missing.Path, Err: missing},
		}

		f.doubtHidden()
		for i, err := range []error{f.Data.Err, f.Kubelet.ConfigErr, f.Certificates[0].Err, f.Runtime.Err} {
			if errors.Is(err, fs.ErrNotExist) == confined || strings.Contains(hint.Of(err), "--ssh") != confined {
				t.Errorf("confined %t, error %d: %v", confined, i, err)
			}
		}
	}
}
