package wrapping

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

// The errors of package snapshot, which explains them.
var (
	ErrNotSnapshot = reason.New(reason.NotSnapshot, "not an etcd snapshot")
	ErrWrongFile   = fmt.Errorf("%w", ErrNotSnapshot)
	ErrCorrupt     = reason.New(reason.SnapshotCorrupt, "the snapshot is corrupt")
)

// Damaged adds the hint for a damaged snapshot to err.
func Damaged(err error) error {
	return hint.New(err, "copy it again from its source, or use another one; if you have none: %s", hint.SnapshotX("salvage").Switch("help"))
}

// NoDatabase returns the error for content that does not begin like a database, for the reason why.
func NoDatabase(name string, why error) error {
	return hint.New(fmt.Errorf("%w: %s: %w", ErrNotSnapshot, name, why), "give a file that `etcdctl snapshot save` wrote, or a copy of member/snap/db")
}

// unconfirmed returns the error for a guess that the hash does not confirm.
func (r *Reader) unconfirmed(why string) error {
	return Damaged(fmt.Errorf("%w: %s has %s, and %s", ErrCorrupt, r.name, r.guess, why))
}

// refuse returns the error for a layer that is not read.
func (r *Reader) refuse(l layer) error {
	err := fmt.Errorf("%w: %s is %s", ErrWrongFile, r.name, l.name)
	switch {
	case l.filter != "":
		return hint.New(err, "%s: %s", l.advice, recipe(r.name, r.layers, l.filter, ".db"))
	case l.extract == "":
		return hint.New(err, "%s", l.advice)
	case len(r.layers) == 0 || r.isCompressedTar(l):
		return hint.New(err, "%s: %s %s", l.advice, l.extract, inCommand(r.name))
	}
	return hint.New(err, "%s: %s && %s %s", l.advice, recipe(r.name, r.layers, "", l.extension), l.extract, newName(r.name, l.extension))
}

// isCompressedTar reports whether l is a tar archive inside one layer that tar removes itself.
func (r *Reader) isCompressedTar(l layer) bool {
	return l.extension == ".tar" && len(r.layers) == 1 && slices.Contains([]string{"gzip", "zstd", "bzip2"}, r.layers[0].name)
}

// recipe returns the shell command that removes layers from the file name, applies the filter last unless it is "", and writes
// a new file with the extension. Only the user can read that, because it contains Secrets.
func recipe(name string, layers []layer, last, extension string) string {
	filters := []string{"cat " + inCommand(name)}
	for _, l := range layers {
		filters = append(filters, l.filter)
	}
	if last != "" {
		filters = append(filters, last)
	}
	return fmt.Sprintf("(umask 077; %s >%s)", strings.Join(filters, " | "), newName(name, extension))
}

// inCommand returns name as an argument of a command, or FILE if it is not the name of a file.
func inCommand(name string) string {
	if !isFile(name) {
		return "FILE"
	}
	return hint.Path(name)
}

func isFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode().IsRegular()
}

// newName returns, as an argument of a command, a name for the content of the file name that is free in the current directory.
func newName(name, extension string) string {
	stem := "snapshot"
	if isFile(name) {
		base := filepath.Base(name)
		stem = strings.TrimSuffix(strings.TrimSuffix(base, filepath.Ext(base)), extension)
	}

	return hint.Path(hint.FreeName(stem+extension, stem+"-", extension))
}
