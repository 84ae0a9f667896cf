package archiveinput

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

	"github.com/etcd-restore/etcd-restore/internal/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/newfile"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Extract writes the files of a tar into a new directory, all of them or none. Only the current user can
// enter this directory. The files in it keep their permissions, because other users may have to read them at
// their final location. Only private keys are readable for their owner alone.
func Extract(files []byte, dir string) (names []string, err error) {
	if _, err := os.Lstat(dir); err == nil {
		return nil, output.WithHint(fmt.Errorf("%s: %w", dir, newfile.ErrExists), "give a new directory, because existing files are not replaced")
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
		text, err := io.ReadAll(in)
		if err != nil {
			return nil, err
		}
		mode := header.FileInfo().Mode().Perm() &^ 0o022
		if bytes.Contains(text, []byte("PRIVATE KEY")) {
			mode = 0o600
		}
		if err := writeNew(root, header.Name, text, mode); err != nil {
			return nil, err
		}
		names = append(names, header.Name)
	}
}

func writeNew(root *os.Root, name string, text []byte, mode fs.FileMode) error {
	const folder = 0o755
	// MkdirAll also returns ErrExist if it cannot inspect an existing directory. OpenFile then reports the cause.
	if err := root.MkdirAll(path.Dir(name), folder); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	file, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	_, err = file.Write(text)
	return errors.Join(err, file.Sync(), file.Close())
}
