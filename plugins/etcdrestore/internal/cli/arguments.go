package cli

import (
	"bytes"
	"errors"
	"io"
	"os"

	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
)

// Modes returns the values of --data-dir-mode.
func Modes() []string {
	return []string{string(noderun.ModeManifest), string(noderun.ModeSwap)}
}

// Stdin is the argument for standard input. A command only gets it for a plan, because a snapshot is replaced by a file.
const Stdin = "-"

// planHead is the number of bytes in which IsPlan searches for the start of a plan. A file with longer comments at its top
// is taken for a snapshot.
const planHead = 64 << 10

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

	head := make([]byte, planHead)
	n, err := io.ReadFull(f, head)
	if err != nil && !errors.Is(err, io.ErrUnexpectedEOF) {
		return false, nil // opening the snapshot returns the error
	}
	return noderestore.IsPlan(head[:n]) && !archivecmd.WrapsSnapshot(io.MultiReader(bytes.NewReader(head[:n]), f)), nil
}

// PlanJSON converts the content of a plan's file to JSON. The content is JSON or YAML, in UTF-8 or UTF-16.
func PlanJSON(text []byte) ([]byte, error) {
	return yaml.YAMLToJSON(bounded.DecodeText(text)) // JSON is valid YAML
}

// Tails returns the values of --tail.
func Tails() []string { return []string{string(salvage.TailInclude), string(salvage.TailCommitted)} }

// RunArgument returns the only argument, or "".
func RunArgument(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return args[0]
}
