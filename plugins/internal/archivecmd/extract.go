package archivecmd

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Extract writes the files of a tar into a new directory, all of them or none. Only the current user can
// enter this directory. The files and directories in it keep their permissions, because other users may have to read
// them at their final location. Keys and the configuration of the control plane are readable for their owner alone.
func Extract(files []byte, dir string) (names []string, err error) {
	if _, err := os.Lstat(dir); err == nil {
		return nil, output.WithHint(fmt.Errorf("%s: %w", dir, durable.ErrExists), "give a new directory, because existing files are not replaced")
	}

	temp, err := scratch.New(filepath.Dir(dir))
	if err != nil {
		return nil, err
	}
	defer temp.Discard()
	part := filepath.Join(temp.Path, "files")
	if err := os.Mkdir(part, 0o700); err != nil {
		return nil, err
	}

	root, err := os.OpenRoot(part) // so that no name in the tar can leave the directory
	if err != nil {
		return nil, err
	}
	defer root.Close()

	for in := tar.NewReader(bytes.NewReader(files)); ; {
		header, err := in.Next()
		if errors.Is(err, io.EOF) {
			return names, os.Rename(part, dir)
		} else if err != nil {
			return nil, err
		}

		text, err := bounded.Read(in, bounded.PKI)
		if err != nil {
			return nil, err
		}
		modes, err := disk.ModesInHeader(header)
		if err != nil {
			return nil, err
		}

		modes.File = disk.ModeForFile(modes.File, limitFor(header), text)
		if err := writeNew(root, header.Name, text, modes); err != nil {
			return nil, err
		}
		names = append(names, header.Name)
	}
}

// limitFor returns the most permissions that a file of keep-pki needs. Its comment names the container that reads it, and
// those of the control plane run as root. Their files can contain credentials in any format, and the modes of the
// directories are missing in older archives, and above the mounts of a helper pod.
func limitFor(header *tar.Header) fs.FileMode {
	switch header.PAXRecords["comment"] {
	case "etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler":
		return disk.PrivateMode
	}
	return disk.OpenMode
}

func writeNew(root *os.Root, name string, text []byte, modes disk.Modes) error {
	// MkdirAll also returns ErrExist if it cannot inspect an existing directory. OpenFile then reports the cause.
	if err := root.MkdirAll(path.Dir(name), disk.OpenMode); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	file, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, modes.File)
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	return errors.Join(err, file.Sync(), file.Close(), protect(root, name, modes.Dirs))
}

// protect gives the directories above a file the modes with which they have protected it.
func protect(root *os.Root, name string, dirs []fs.FileMode) error {
	for _, mode := range dirs {
		name = path.Dir(name)
		if name == "." || mode == disk.OpenMode {
			continue
		}
		if err := root.Chmod(name, disk.ModeForDir(mode)); err != nil {
			return err
		}
	}
	return nil
}
