package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/pflag"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// PlanFile is the argument of a command that takes a snapshot or a plan.
type PlanFile struct {
	Path    string // or Stdin
	In      io.Reader
	Given   func(flag string) bool
	Invalid error // is wrapped by the errors for a text that is not a plan
}

// Given returns a function that reports whether the user has set a flag of fs to another value than its default.
func Given(fs *pflag.FlagSet) func(flag string) bool {
	return func(name string) bool {
		f := fs.Lookup(name)
		return f != nil && f.Value.String() != f.DefValue
	}
}

// Read returns the plan as JSON, or nil if the file is not a plan. Flags that contradict the file are an error.
func (f PlanFile) Read(ctx context.Context) ([]byte, error) {
	planned, err := isPlan(f.Path)
	if err != nil {
		return nil, err
	}
	if !planned {
		return nil, f.refusePlanFlags()
	}

	if f.Given("downgrade") {
		return nil, exitcode.Usage(output.WithHint(fmt.Errorf("%s is a plan, and --downgrade cannot change a plan", f.Path),
			"if the plan was made with this flag, omit it; otherwise name the snapshot instead of the plan"))
	}
	if err := f.Refuse("exclude-node", "members", "member", "assert-destroyed", "skip-hash-check", soundness.AllowFlag); err != nil {
		return nil, err
	}

	text, err := f.text(ctx)
	if errors.Is(err, bounded.ErrTooLarge) {
		return nil, fmt.Errorf("%w: %w", f.Invalid, err)
	}
	if err != nil {
		return nil, err
	}
	if text, err = yaml.YAMLToJSON(bounded.DecodeText(text)); err != nil { // JSON is valid YAML
		return nil, fmt.Errorf("%w: %w", f.Invalid, err)
	}
	return text, nil
}

// Refuse returns an error if the user has given one of the flags, whose choices the plan already contains.
func (f PlanFile) Refuse(flags ...string) error {
	if i := slices.IndexFunc(flags, f.Given); i >= 0 {
		return exitcode.Usage(output.WithHint(fmt.Errorf("%s is a plan, and --%s cannot change a plan", f.Path, flags[i]), "omit the flag, or make another plan"))
	}
	return nil
}

// refusePlanFlags returns an error if the user has given a flag that needs a plan.
func (f PlanFile) refusePlanFlags() error {
	for _, flag := range []string{"snapshot", "without-snapshot"} {
		if f.Given(flag) {
			return exitcode.Usage(fmt.Errorf("--%s can only be used with a plan, and %s is not a plan", flag, f.Path))
		}
	}
	return nil
}

func (f PlanFile) text(ctx context.Context) ([]byte, error) {
	if f.Path == Stdin {
		return bounded.Read(snapshot.Interruptible(ctx, f.In), bounded.File)
	}
	return bounded.ReadFile(f.Path, bounded.File)
}

// planHead is the number of bytes in which isPlan searches for the start of a plan. A file with longer comments at its top
// is taken for a snapshot.
const planHead = 64 << 10

// isPlan reports whether the file starts like a plan. It only opens regular files: a pipe could block,
// and could not be read a second time.
func isPlan(source string) (bool, error) {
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
