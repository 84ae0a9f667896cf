package archivecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// keyFile is a file in the current directory that may contain the key.
type keyFile struct {
	name     string
	optional bool // it is ignored unless it has the right key, because the command may work without one
}

// forReading and forWriting return the key files of a command, the preferred one first.
func forReading() []keyFile { return []keyFile{{ReadKeyFile, false}, {WriteKeyFile, true}} }
func forWriting() []keyFile { return []keyFile{{WriteKeyFile, false}, {ReadKeyFile, false}} }

// findKey looks for the key on behalf of all commands: in --archive-key, in the environment, and then in the files in
// the current directory. It takes the first file whose key fits. If none fits, it takes the first one that is not
// optional, so that the command reports a wrong key. It returns the zero Key if there is none.
func (a *Access) findKey(files []keyFile, fits func(archive.Key) bool) (archive.Key, error) {
	if a.givenKey() != "" {
		return a.Key()
	}

	chosen := ""
	for _, file := range files {
		if _, err := os.Stat(file.name); err != nil {
			continue
		}
		if key, err := readKeyFile(file.name); err == nil && fits(key) {
			chosen = file.name
			break
		}
		if !file.optional {
			chosen = cmp.Or(chosen, file.name)
		}
	}
	if chosen == "" {
		return archive.Key{}, nil
	}

	key, err := readKeyFile(chosen)
	if err != nil {
		return key, err
	}
	a.logOnce("using " + chosen + " in this directory")
	return key, nil
}

// givenKey returns the value of --archive-key or of its environment variable, or "".
func (a *Access) givenKey() string { return cmp.Or(a.KeyFile, os.Getenv(keyVariable)) }

// findKeyFor sets the key of an archive that needs one, unless the user has given it.
func (a *Access) findKeyFor(ctx context.Context, place *archive.Archive, files []keyFile) (err error) {
	if place.Key.Encrypts() || !hasKeyFile() || !place.NeedsKey(ctx) {
		return nil
	}

	place.Key, err = a.findKey(files, func(key archive.Key) bool {
		trial := archive.Archive{Bucket: place.Bucket, Key: key, Line: place.Line}
		trial.Admit(ctx)
		return trial.CheckKey(ctx) == nil
	})
	return err
}

// hasKeyFile reports whether the current directory has a key file.
func hasKeyFile() bool {
	for _, file := range forReading() {
		if _, err := os.Stat(file.name); err == nil {
			return true
		}
	}
	return false
}

// WritingKey returns the key with which a command encrypts new data, or the zero Key if it finds none.
func (a *Access) WritingKey() (archive.Key, error) {
	return a.findKey(forWriting(), archive.Key.Encrypts)
}

// HasKey reports whether WritingKey has a key to read.
func (a *Access) HasKey() bool { return a.givenKey() != "" || hasKeyFile() }

// lacksReadingKey reports whether the user has given no key, and the one that was found cannot decrypt.
func (a *Access) lacksReadingKey(found archive.Key) bool { return !found.Reads() && a.givenKey() == "" }

// lacksKeyFor reports whether an open archive is encrypted, and its reading key was neither given nor found.
func (a *Access) lacksKeyFor(ctx context.Context, place *archive.Archive) bool {
	encrypted := place.Key.Encrypts() || place.NeedsKey(ctx)
	return encrypted && a.lacksReadingKey(place.Key)
}

// ExplainKey returns the error for a missing key if that has caused err in the archive at url, and otherwise err. No
// object is at fault then, so the error names none.
func ExplainKey(ctx context.Context, a *Access, place *archive.Archive, url string, err error) error {
	if errors.Is(err, archive.ErrKey) && a.lacksKeyFor(ctx, place) {
		return missingKey(url)
	}
	return err
}

// missingKey returns the error for encrypted data without its reading key. The hint names the places of findKey.
func missingKey(name string) error {
	dir, err := os.Getwd()
	if err != nil {
		dir = "the current directory"
	}

	return output.WithHint(fmt.Errorf("%w is needed to read %s", archive.ErrKey, name),
		"%s is not in %s, and neither --archive-key nor %s is set. Give the file that `archive install` or `archive keygen` has created: --archive-key FILE",
		ReadKeyFile, dir, keyVariable)
}
