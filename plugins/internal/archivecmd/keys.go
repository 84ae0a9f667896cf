package archivecmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/secretpath"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// The files that MakeKeys writes.
const (
	ReadKeyFile  = "archive-read.key"
	WriteKeyFile = "archive-write.key"
)

// CheckNewKeys returns the error with which MakeKeys would refuse the current directory. It also refuses one inside
// planned, the directory of an archive that may not exist yet; planned may be "".
func CheckNewKeys(ctx context.Context, planned string) error {
	here := disk.Resolve(".")
	root := archiveAround(here)
	if planned != "" && disk.Inside(here, disk.Resolve(planned)) {
		root = planned
	}
	if root != "" {
		return output.WithHint(fmt.Errorf("%w: %s would be in the archive %s, so each copy of that directory would open the archive", secretpath.ErrExposed, ReadKeyFile, root),
			"run this command in a directory outside the archive")
	}

	if disk.Exists(ReadKeyFile) {
		return keepOldKey(fmt.Errorf("%s: %w", ReadKeyFile, durable.ErrExists))
	}
	return secretpath.Check(ctx, ReadKeyFile)
}

// archiveAround returns the archive that is dir or one of its parents, or "" if there is none.
func archiveAround(dir string) string {
	for !isArchive(dir) {
		parent := filepath.Dir(dir)
		if parent == dir {
			return ""
		}
		dir = parent
	}
	return dir
}

func keepOldKey(err error) error {
	return output.WithHint(err, "keep that key as long as its archive, and create new ones in another directory")
}

// MakeKeys creates the keys of an archive, as two files in the current directory.
func MakeKeys(ctx context.Context) (archive.Key, error) {
	key, err := makeReadKey(ctx)
	if err != nil {
		return key, err
	}
	if err := writeKey(WriteKeyFile, key.WritingText(), false); err != nil {
		return key, errors.Join(err, os.Remove(ReadKeyFile)) // nothing is encrypted for it yet, and it would block the next attempt
	}
	return key, nil
}

func makeReadKey(ctx context.Context) (archive.Key, error) {
	if err := CheckNewKeys(ctx, ""); err != nil {
		return archive.Key{}, err
	}
	key, err := archive.NewKey()
	if err != nil {
		return key, err
	}
	return key, writeKey(ReadKeyFile, key.ReadingText(), false)
}

// writeKey writes a key file that only the current user can read. It never replaces a reading key, because an
// archive is lost without it.
func writeKey(path, text string, replace bool) error {
	f, err := durable.Create(path)
	if err != nil {
		return err
	}
	defer f.Discard()

	if _, err := f.Write([]byte(text)); err != nil {
		return err
	}
	if replace {
		if err := f.TakeAfterOld(); err != nil {
			return err
		}
	}
	if err := f.Sync(); err != nil {
		return err
	}

	written, err := f.OS().Stat()
	if err != nil {
		return err
	}
	err = f.Publish(replace)
	if errors.Is(err, durable.ErrExists) {
		return keepOldKey(err)
	}
	if err != nil && !replace {
		if found, statErr := os.Lstat(path); statErr == nil && os.SameFile(found, written) { // it has its name, but may not be on disk
			return errors.Join(err, os.Remove(path))
		}
	}
	return err
}

// Keygen contains the flags of "archive keygen".
type Keygen struct {
	Own    bool
	Add    []string
	Remove []string
}

// KeygenHelp describes the flags of Keygen.
const KeygenHelp = `The command refuses the directory of an archive, and a git work tree that does
not ignore archive-read.key.

Give a second person a key: if the only reading key is lost, so is the archive.
Each person creates a key with --own, or with age-keygen, and shares only the
public key. Add it to archive-write.key with --add, and give the changed file to
the archivers. From their next snapshot on, each person can restore alone.
A key that you remove can still read everything that was archived before, and
may be the only one that can read the old snapshots which the archive keeps.`

// AddFlags adds the flags to fs.
func (k *Keygen) AddFlags(fs *pflag.FlagSet) {
	fs.BoolVar(&k.Own, "own", false, "create only "+ReadKeyFile+", for an additional person, and print its public key")
	fs.StringArrayVar(&k.Add, "add", nil, "add a key holder to "+WriteKeyFile+": `[NAME=]KEY`, a public key")
	fs.StringArrayVar(&k.Remove, "remove", nil, "remove a key holder from "+WriteKeyFile+": `NAME|KEY`")
}

// Keys contains the files that were written, and who can read the archive.
type Keys struct {
	Read    string   `json:"read"`    // file with the reading key
	Write   string   `json:"write"`   // file with the writing key
	Holders []string `json:"holders"` // public keys of all key holders, as NAME=KEY if they have a name

	removed bool // a key holder was removed
}

// Run creates keys, or changes the key holders of a writing key.
func (k *Keygen) Run(ctx context.Context) (Keys, error) {
	changes := len(k.Add)+len(k.Remove) > 0
	switch {
	case k.Own && changes:
		return Keys{}, exitcode.Usage(errors.New("--own creates a key, but --add and --remove change " + WriteKeyFile + ": use them separately"))
	case changes:
		key, err := k.change()
		return Keys{Write: WriteKeyFile, Holders: key.Holders(), removed: len(k.Remove) > 0}, err
	case k.Own:
		key, err := makeReadKey(ctx)
		return Keys{Read: ReadKeyFile, Holders: key.Holders()}, err
	}
	key, err := MakeKeys(ctx)
	return Keys{Read: ReadKeyFile, Write: WriteKeyFile, Holders: key.Holders()}, err
}

// fromCluster is a command that gets the key which "archive install" has stored in a cluster.
const fromCluster = `kubectl -n kube-system get secret etcd-archive -o go-template='{{index .data "` + WriteKeyFile + `" | base64decode}}' > ` + WriteKeyFile

func (k *Keygen) change() (key archive.Key, err error) {
	if err := durable.CheckTarget(WriteKeyFile, true); err != nil {
		return key, err
	}

	text, err := os.Open(WriteKeyFile)
	if errors.Is(err, fs.ErrNotExist) {
		return key, exitcode.Usage(output.WithHint(fmt.Errorf("%s is not in this directory", WriteKeyFile), "change to its directory, or copy the file from a host with an archiver. With kubeadm: "+fromCluster))
	} else if err != nil {
		return key, err
	}
	defer text.Close()
	if key, err = archive.ParseKey(text); err != nil {
		return key, fmt.Errorf("%s: %w", WriteKeyFile, err)
	}

	if key.Reads() {
		return key, exitcode.Usage(output.WithHint(fmt.Errorf("%s can also read, so it is not a key for a cluster", WriteKeyFile), "move it away, and copy the file from a host with an archiver"))
	}

	for _, who := range k.Add {
		if key, err = key.With(who); err != nil {
			return key, err
		}
	}
	for _, who := range k.Remove {
		if key, err = key.Without(who); err != nil {
			return key, err
		}
	}
	return key, writeKey(WriteKeyFile, key.WritingText(), true)
}

// Next returns a text with the next steps.
func (k Keys) Next(t hint.Target) string {
	if k.Write == "" {
		return fmt.Sprintf(`%s is your secret key: keep it safe, and away from the cluster.
It cannot read the archive yet. Next, in the directory with %s:
  %s \
    --add %s
`, k.Read, WriteKeyFile, hint.Archive("keygen").For(t), k.Holders[0])
	}

	var warning string
	if k.removed {
		warning = `warning: older snapshots, such as the kept monthly ones, may be readable only
with the removed key. Keep that key until another one can read them all:
  ` + t.Text(hint.Advise("%s", hint.SnapshotX("verify", "URL").Flag("archive-key", ReadKeyFile))) + "\n"
	}
	return warning + fmt.Sprintf(`%s now encrypts for
  %s
Next, give it to all archivers:
  %s
`, k.Write, strings.Join(k.Holders, "\n  "), hint.Plugin("archive install", "URL").Flag("archive-key", WriteKeyFile).For(t))
}
