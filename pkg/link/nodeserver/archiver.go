package nodeserver

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodeprune"
)

// endTime is the maximum time until archivers end after their pods were deleted.
const endTime = 45 * time.Second

// archiverDir returns the directory from which the archivers run this program.
func (s Server) archiverDir() string { return filepath.Join(s.StateDir, "archiver") }

// removeArchiver removes the programs and files of archivers. It keeps the changes that are not stored yet, and returns their
// size in bytes.
func (s Server) removeArchiver(ctx context.Context, _ noInput) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, endTime)
	defer cancel()
	left, spoolErr := nodeprune.RemoveSpool(ctx, inventory.Spool)
	programsErr := dropPrograms(s.archiverDir(), "")
	return left, errors.Join(spoolErr, programsErr)
}

// installArchiver copies this program for the archivers, and returns the path of the copy.
func (s Server) installArchiver(_ context.Context, r nodeapi.ArchiverRequest) (string, error) {
	certificate := cmp.Or(r.Needs, s.Node().PKI("etcd/healthcheck-client.crt"))
	if _, err := os.Stat(certificate); errors.Is(err, fs.ErrNotExist) { // the pod would wait for the file
		return "", hint.New(fmt.Errorf("archivers in pods need a certificate for etcd: %w", err), "run the archiver as a systemd service, like etcd: %s", hint.SnapshotX("archive", "URL"))
	}

	program, err := os.Executable()
	if err != nil {
		return "", err
	}
	path, err := keepProgram(program, s.archiverDir(), r.Name)
	if err != nil {
		return "", err
	}

	if _, err := exec.LookPath(path); errors.Is(err, fs.ErrPermission) {
		return "", hint.New(fmt.Errorf("archivers could not start, possibly because of a mount with noexec: %w", err), "give an image that contains the program: --image IMAGE")
	} else if err != nil {
		return "", err
	}

	if r.Only {
		return path, dropPrograms(s.archiverDir(), path)
	}
	return path, nil
}

// keepProgram copies a program into a directory with that name, or else its hash, and returns its path. The
// new path creates new pods, and the old pods keep their program until then.
func keepProgram(file, dir, name string) (path string, err error) {
	if strings.ContainsAny(name, "./") {
		return "", fmt.Errorf("the name %q contains a dot or a slash", name)
	}

	program, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer program.Close()

	hash := sha256.New()
	if _, err := io.Copy(hash, program); err != nil {
		return "", err
	}

	path = filepath.Join(dir, cmp.Or(name, fmt.Sprintf("%x", hash.Sum(nil))[:16]), hint.SnapshotXName)
	if err := errors.Join(transport.MakeFolder(dir), transport.MakeFolder(filepath.Dir(path))); err != nil {
		return "", err
	}
	if _, err := os.Lstat(path); err == nil {
		return path, nil
	}

	if _, err := program.Seek(0, io.SeekStart); err != nil {
		return "", err
	}

	f, err := durable.Create(path)
	if err != nil {
		return "", err
	}
	defer f.Discard()
	if _, err := io.Copy(f.OS(), program); err != nil {
		return "", f.Explain(err)
	}
	if err := f.OS().Chmod(0o700); err != nil {
		return "", err
	}

	if err := f.Publish(false); err != nil && !errors.Is(err, durable.ErrExists) {
		return "", err
	}
	return path, nil
}

// dropPrograms removes all programs in dir except keep.
func dropPrograms(dir, keep string) error {
	all, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, old := range all {
		if path := filepath.Join(dir, old.Name()); keep == "" || path != filepath.Dir(keep) {
			err = errors.Join(err, os.RemoveAll(path))
		}
	}
	if keep == "" && err == nil {
		err = os.Remove(dir)
	}
	return err
}
