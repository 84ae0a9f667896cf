package shared

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/noderestore"
)

// AndList joins words for a sentence: "a, b and c".
func AndList(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	return strings.Join(words[:len(words)-1], ", ") + " and " + words[len(words)-1]
}

// Modes returns the values of --data-dir-mode.
func Modes() []string {
	return []string{string(noderestore.ModeManifest), string(noderestore.ModeSwap)}
}

// Stdin is the argument for standard input. Only a plan can be read from it.
const Stdin = "-"

// IsPlan reports whether the file starts like a plan. It only opens regular files: a pipe could block,
// and could not be read a second time.
func IsPlan(source string) (bool, error) {
	if source == Stdin {
		return true, nil
	}
	if info, err := os.Stat(source); err != nil || !info.Mode().IsRegular() {
		return false, nil // opening the snapshot returns the error
	}
	f, err := os.Open(source)
	if err != nil {
		return false, err
	}
	defer f.Close()
	head := make([]byte, 64)
	n, err := io.ReadFull(f, head)
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return false, nil // opening the snapshot returns the error
	}
	return noderestore.IsPlan(head[:n]), nil
}

// SpacedMembers returns the members in --initial-cluster with spaces between them.
func SpacedMembers(initialCluster string) string {
	return strings.ReplaceAll(initialCluster, ",", ", ")
}

// FactName returns a short form of a name in revision.Facts that fits the column.
func FactName(name string) string {
	switch name {
	case "snapshot revision":
		return "snapshot"
	case "highest revision seen":
		return "highest seen"
	case "revision unknown for":
		return "unknown for"
	case "starts at revision":
		return "starts at"
	default:
		return name
	}
}

// LostWords describes the writes that the restore will lose.
func LostWords(d *noderestore.Decision) string {
	switch n, known := d.Lost(); {
	case !known:
		return "all writes after the snapshot; the number is unknown, because a restore has raised the revision since"
	case n > 0:
		return fmt.Sprintf("%s after the snapshot", Count(int(n), "revision"))
	case d.Snapshot.Ahead && len(d.Proof.Missing) == 0:
		return "all writes after the snapshot; the number is unknown, because the old data is older than the snapshot"
	case len(d.Proof.Missing) > 0 && len(d.Proof.Missing) < len(d.Old):
		return "no known writes; but writes that only " + AndList(d.Proof.Missing) + " had may be lost"
	case len(d.Proof.Missing) > 0:
		return "all writes after the snapshot; the number is unknown, because not all of the old data can be read"
	}
	return "nothing, according to the old data"
}
