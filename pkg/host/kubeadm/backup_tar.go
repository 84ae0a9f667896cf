package kubeadm

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
)

// Tar returns a tar archive of all files. Equal files have equal archives. A comment at each file names
// what needs it.
func (f *BackupFiles) Tar() ([]byte, error) { return tarOf(f.taken) }

// Digest returns a digest that changes with the files. It only covers files that confined pods can read, so that
// it is the same in a helper pod and over SSH. It can be published: it includes the keys of the CAs,
// so nobody can find a short secret by trying all values, as with digests of single files.
func (f *BackupFiles) Digest() (string, error) { return f.digest(fs.ModePerm) }

// ContentDigest is like Digest, but ignores the modes. kubeadm gives sa.pub another mode on the nodes that join.
func (f *BackupFiles) ContentDigest() (string, error) { return f.digest(0) }

func (f *BackupFiles) digest(modeBits fs.FileMode) (string, error) {
	visible := map[string]file{}
	for name, one := range f.digested {
		one.stored = disk.Modes{File: one.mode & modeBits}
		if one.compared != nil {
			one.data = one.compared
		}
		if !one.hidden {
			visible[name] = one
		}
	}

	text, err := tarOf(visible)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16]), nil
}

func tarOf(files map[string]file) ([]byte, error) {
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		one := files[name]
		header := one.stored.Header(strings.TrimPrefix(name, "/"), len(one.data))
		header.PAXRecords["comment"] = one.why

		if err := w.WriteHeader(header); err != nil {
			return nil, err
		}
		if _, err := w.Write(one.data); err != nil {
			return nil, err
		}
	}
	return out.Bytes(), w.Close()
}
