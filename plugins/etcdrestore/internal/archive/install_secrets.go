package archive

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// useSecrets sets the credentials and the key of the archivers: the ones that the user gives, or else
// the installed ones.
func (o *ArchiveInstallOptions) useSecrets(ctx context.Context, cfg *archivepods.Config, before archivepods.Installation) error {
	dropPaths(cfg.Settings)
	if err := o.useHeartbeat(cfg); err != nil {
		return err
	}
	if o.Secret != "" && cfg.Directory == "" && o.continues(before) {
		return o.keepStore(cfg, before)
	}
	if o.Secret != "" {
		return nil
	}

	if forStore, err := o.Archives.CustomerKey(); err != nil {
		return err
	} else if forStore != nil {
		cfg.Data[archivecmd.CustomerKeyVariable] = []byte(base64.StdEncoding.EncodeToString(forStore))
	}

	given, err := o.useCredentials(ctx, cfg, before)
	if err != nil {
		return err
	}

	key, err := o.Archives.Key()
	if err == nil && !o.Unencrypted {
		key, err = forAllHolders(o.ClusterOptions, key, before.Data)
	}
	if err != nil {
		return err
	}

	if given && o.DryRun != dryRunClient {
		if err := o.tryStore(ctx, key); err != nil {
			return err
		}
	}
	if err := o.tryDirectory(ctx, key); err != nil {
		return err
	}

	if o.Unencrypted {
		return nil
	}
	if !key.Encrypts() {
		if key, err = o.newKey(ctx, *cfg); err != nil {
			return err
		}
	}
	o.key = key
	cfg.Data[archivepods.KeyName] = []byte(key.WritingText())
	return nil
}

// newKey creates the keys of a new archive. A dry run returns one that is stored nowhere, so it must not be printed.
func (o *ArchiveInstallOptions) newKey(ctx context.Context, cfg archivepods.Config) (archive.Key, error) {
	if o.DryRun == dryRunClient || o.DryRun == dryRunServer && o.Format != cli.Text {
		return archive.Key{}, exitcode.Usage(output.WithHint(errors.New("the archive key is missing"), "create one: %s", hint.Archive("keygen")))
	}
	if err := archivecmd.CheckNewKeys(ctx, cfg.Directory); err != nil {
		return archive.Key{}, err
	}
	if o.DryRun == dryRunServer {
		o.Say("%s and %s would be created (dry run)", archivecmd.ReadKeyFile, archivecmd.WriteKeyFile)
		return archive.NewKey()
	}

	key, err := archivecmd.MakeKeys(ctx)
	if err == nil {
		o.Say("created %s and %s", archivecmd.ReadKeyFile, archivecmd.WriteKeyFile)
	}
	return key, err
}

// forAllHolders returns the key that encrypts for all key holders: the given key, the installed one, or
// one that an earlier installation has created in this directory. A key that can decrypt belongs to one
// person only, so it is replaced by the encryption key of the same archive.
func forAllHolders(o *cli.ClusterOptions, given archive.Key, installed map[string][]byte) (archive.Key, error) {
	if given.Encrypts() && !given.Reads() {
		return given, nil
	}

	text := installed[archivepods.KeyName]
	here := false
	if text == nil {
		var err error
		if text, err = bounded.ReadFile(archivecmd.WriteKeyFile, bounded.ArchiveKey); err != nil {
			return given, nil //nolint:nilerr // the file does not exist
		}
		here = true
	}

	key, err := archive.ParseKey(bytes.NewReader(text))
	if given.Encrypts() && !given.SameArchive(key) {
		return given, nil //nolint:nilerr // it is for another archive
	}
	if err == nil && here {
		o.Say("using %s in this directory", archivecmd.WriteKeyFile)
	}
	return key, err
}

// storeTimeout limits the request to the store from this machine, which may have no access to it.
const storeTimeout = 15 * time.Second

// tryStore finds wrong settings before they stop working archivers. The nodes may have another network
// than this machine, so network errors are only a warning.
func (o *ArchiveInstallOptions) tryStore(ctx context.Context, key archive.Key) error {
	defer o.Waiting("the backup storage")()
	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	a, err := o.Archives.Place(ctx, o.URL)
	if err == nil {
		a.Key = key
		_, err = a.Head(ctx)
	}

	switch {
	case err == nil:
		o.reached = true
		return nil
	case isOtherKey(err):
		return o.otherKeyError(key)
	case errors.As(err, new(net.Error)):
		o.Say("warning: this machine cannot reach the backup storage, but the nodes may be able to: %v", err)
		return nil
	}
	return fmt.Errorf("nothing was changed: %w", err)
}

// tryDirectory returns an error if the directory on the nodes contains an archive with another key, such as that of a cron
// job. The archivers report all other problems.
func (o *ArchiveInstallOptions) tryDirectory(ctx context.Context, key archive.Key) error {
	if o.directory == nil {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, storeTimeout)
	defer cancel()
	a := archive.Archive{Bucket: o.directory, Key: key}
	if _, err := a.Head(ctx); isOtherKey(err) {
		return o.otherKeyError(key)
	}
	return nil
}

func isOtherKey(err error) bool {
	return errors.Is(err, archive.ErrKey) || errors.Is(err, archive.ErrSeal)
}

// otherKeyError returns the error for an existing archive that key does not fit. key may be the zero Key.
func (o *ArchiveInstallOptions) otherKeyError(key archive.Key) error {
	problem := "was created with another key"
	if !key.Encrypts() {
		problem = "is encrypted, and its key was not found here"
	}
	return exitcode.Usage(output.WithHint(fmt.Errorf("nothing was changed: the archive in %s %s", o.URL, problem),
		"for a new archive, use another URL; to continue this one, give the %s or %s that was created with it: --archive-key FILE",
		archivecmd.WriteKeyFile, archivecmd.ReadKeyFile))
}

// archiversData returns the data of the archivers' Secret.
func (o *ArchiveInstallOptions) archiversData(ctx context.Context, in *installation) (map[string][]byte, error) {
	if o.Secret == "" {
		return in.Config.Data, nil
	}
	return in.Cluster.Secret(ctx, o.Secret)
}

// archiversKey returns the key of the archivers, or the zero Key if they do not encrypt.
func (o *ArchiveInstallOptions) archiversKey(ctx context.Context, in *installation) (archive.Key, error) {
	if o.Unencrypted {
		return archive.Key{}, nil
	}

	data, err := o.archiversData(ctx, in)
	if err != nil {
		return archive.Key{}, err
	}
	return archive.ParseKey(bytes.NewReader(data[archivepods.KeyName]))
}
