package preflight

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// encryptionConfig checks that the API server can read its encryption configuration. With a missing or
// invalid file the API server does not start, and that would only show after everything was stopped.
func (s *subject) encryptionConfig(ctx context.Context) []Finding {
	file, err := s.apiServer()
	if err != nil {
		return skip("%w", err)
	}

	value, path, err := file.Manifest.FlagFile("kube-apiserver", providerFlag)
	if err != nil {
		return bad(hint.Default(err, "write --%s as a plain value into %s, and mount its directory from the node", providerFlag, file.Path))
	}
	if value == "" {
		return nil
	}

	if err := readable(s.Node.Path(path)); err != nil {
		found := bad(hint.New(fmt.Errorf("%w: the API server needs --%s=%s, which is %s on the node: %w", ErrNode, providerFlag, value, path, err),
			"copy the file there from another control-plane node, or from a backup made when the snapshot was taken"))
		return vitalIf(!s.Replaces && isDeleted(s.Node.Path(path)) && APIServes(ctx, s.Facts, s.Node), found)
	}

	if _, err := encryption.Load(s.Node.Path(path)); err != nil {
		return bad(hint.New(fmt.Errorf("%w: the API server would not start with --%s=%s: %w", ErrNode, providerFlag, value, err),
			"fix the file, or copy it there from another control-plane node"))
	}
	return nil
}

// encryption checks that the configuration has the keys for the values in the snapshot. Before the upload, it can
// only decrypt the samples in the excerpt. It runs again with all values before the nodes get the signal to continue.
func (s *subject) encryption(ctx context.Context) []Finding {
	c, err := s.excerpted(ctx)
	if err != nil {
		return skip("%w", err)
	}
	if c.encryptedErr != nil {
		return skip("%w", c.encryptedErr)
	}

	if len(c.encrypted.Groups) == 0 {
		return nil // no data under the API server's prefix: SnapshotOrigin reports it
	}
	err = c.encrypted.Err()
	if errors.Is(err, contents.ErrEncryptionUnknown) {
		return warn(err)
	}
	if err != nil {
		return bad(err)
	}
	return nil
}

// survey checks the encrypted values while the snapshot is open, so that a compressed one is
// decompressed only once.
func (s *subject) survey(ctx context.Context, f *snapshot.File) (*contents.EncryptionResult, error) {
	config, err := s.configured()
	if err != nil {
		return nil, err
	}
	view, err := f.Keyspace()
	if err != nil {
		return nil, err
	}
	return contents.CheckEncryption(ctx, view, config, contents.EncryptionOptions{Prefix: s.prefix()})
}

// tryExcerpt does the same as survey for a snapshot on another machine.
func (s *subject) tryExcerpt() (*contents.EncryptionResult, error) {
	if s.Snapshot.Excerpt == nil {
		return nil, errElsewhere
	}
	config, err := s.configured()
	if err != nil {
		return nil, err
	}
	if s.Snapshot.Excerpt.Samples.Prefix != s.prefix() {
		return &contents.EncryptionResult{}, nil
	}
	return s.Snapshot.Excerpt.Samples.Try(config), nil
}

// configured returns the encryption configuration of the API server.
func (s *subject) configured() (*encryption.Config, error) {
	file, err := s.apiServer()
	if err != nil {
		return nil, err
	}

	value, path, err := file.Manifest.FlagFile("kube-apiserver", providerFlag)
	if err != nil {
		return nil, errors.New("the file with the keys is not known, see EncryptionConfig")
	}
	if value == "" {
		return encryption.None(), nil
	}

	c, err := encryption.Load(s.Node.Path(path))
	if err != nil {
		return nil, errors.New("the keys cannot be read, see EncryptionConfig")
	}
	return c, nil
}

// apiServer returns the manifest of the API server that will serve the restored data, or why it cannot be checked.
func (s *subject) apiServer() (staticpod.File, error) {
	if next, is := s.Next[nodesetup.APIServerComponent]; is {
		return next, nil
	}
	if s.Facts.Manifests.Err != nil {
		return staticpod.File{}, errors.New("the manifest directory cannot be read, see ManifestFolder")
	}
	file, err := s.Facts.Manifests.Folder.Component("kube-apiserver")
	if err != nil {
		return staticpod.File{}, errors.New("no API server to check, see ManifestFolder")
	}
	return file, nil
}

const providerFlag = "encryption-provider-config"

var errEmpty = errors.New("it is empty")

// readable returns an error if the first byte of a file cannot be read.
func readable(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fmt.Errorf("%w: it is not a file", fs.ErrInvalid)
	}

	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	_, err = file.Read(make([]byte, 1))
	if errors.Is(err, io.EOF) {
		return errEmpty
	}
	return err
}
