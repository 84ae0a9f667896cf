package pod

import (
	"bytes"
	"context"
	"debug/elf"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/internal/base/reason"
	"github.com/etcd-restore/etcd-restore/internal/protocol/podexec"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
)

// arrived is the path in the helper pod to which the program is copied.
const arrived = tmp + "/kubectl-etcd_restore"

// checkInstalled runs the program if it is already on the node, in directories that belong to
// root. The program then checks its own SHA-256, because the image of kube-proxy has no tool
// for that.
const checkInstalled = `set -eu
for d in %[1]s %[2]s %[2]s/%[3]s; do [ -d "$d" ] && [ ! -L "$d" ] && [ -O "$d" ] || exit 3; done
file=%[2]s/%[3]s/%[4]s
[ -x "$file" ] || exit 3
exec "$file" node install %[3]s
`

// attempts is the number of attempts to copy the program. Each attempt continues where the
// last one was cut off.
const attempts = 5

// install copies the program to the node, unless the node already has it.
func (c *Cluster) install(ctx context.Context, pod string, p transport.Program) error {
	code, _, err := c.script(ctx, pod, fmt.Sprintf(checkInstalled, transport.Dir, transport.Programs, p.SHA256, path.Base(p.Path())), nil)
	if err != nil || code == 0 {
		return err
	}
	for range attempts {
		err = c.copy(ctx, pod, p)
		worthRepeating := errors.Is(err, transport.ErrConnection) || errors.Is(err, errDamaged)
		if err == nil || !worthRepeating || ctx.Err() != nil {
			return err
		}
	}
	return err
}

// errDamaged is returned if the program has arrived damaged.
var errDamaged = errors.New("it arrived incomplete")

// copy copies the rest of the program into the pod, and lets it install itself.
func (c *Cluster) copy(ctx context.Context, pod string, p transport.Program) error {
	_, out, err := c.script(ctx, pod, `wc -c < `+arrived+` || echo 0`, nil)
	if err != nil {
		return err
	}
	have, err := strconv.ParseInt(strings.TrimSpace(out), 10, 64)
	redirect := ">>"
	if err != nil || have <= 0 || have > p.Size { // also if the image has no wc
		have, redirect = 0, ">"
	}
	f, err := os.Open(p.File)
	if err != nil {
		return fmt.Errorf("%w: %w", transport.ErrProgram, err)
	}
	defer f.Close()
	if _, err := f.Seek(have, io.SeekStart); err != nil {
		return fmt.Errorf("%w: %w", transport.ErrProgram, err)
	}
	if code, out, err := c.script(ctx, pod, "umask 077; cat "+redirect+" "+arrived+" && chmod 0700 "+arrived, f); err != nil {
		return err
	} else if code != 0 {
		return fmt.Errorf("%w: cannot write it: %s", transport.ErrProgram, out)
	}
	code, out, err := c.script(ctx, pod, "exec "+arrived+" node install "+p.SHA256+" -o json", nil)
	if err != nil || code == 0 {
		return err
	}
	failure := failureIn(out)
	if !failure.damaged(code) { // copying it again would not help
		err := fmt.Errorf("%w: cannot install it: %s", transport.ErrProgram, failure.Message)
		if failure.Hint != "" {
			err = hint.New(err, "%s", failure.Hint)
		}
		return err
	}
	if _, _, err := c.script(ctx, pod, ": > "+arrived, nil); err != nil {
		return err
	}
	return fmt.Errorf("%w: %w: exit code %d: %s", transport.ErrProgram, errDamaged, code, failure.Message)
}

// installFailure is the error of the command "node install".
type installFailure struct {
	Type    string `json:"message_type"` // "" if the program has not printed an error in JSON
	Message string
	Hint    string
	Reason  reason.Code
}

// failureIn returns the error in the last line of an output. If there is none, the message is the whole output.
func failureIn(out string) (f installFailure) {
	last := out[strings.LastIndexByte(out, '\n')+1:]
	if json.Unmarshal([]byte(last), &f) != nil || f.Type == "" {
		return installFailure{Message: out}
	}
	return f
}

// damaged reports whether a program has failed because it arrived damaged. Then it reports another SHA-256, or
// it crashes without an error message. This happens if the node still writes the data of an attempt that was cut
// off while the next attempt continues. If the shell cannot run the program, the exit code is 126 or 127, and the
// program is not damaged.
func (f installFailure) damaged(code int) bool {
	crashed := f.Type == "" && code != 126 && code != 127
	return crashed || reason.Stored(f.Reason, f.Message).Is(reason.TransferDamaged)
}

// script runs a shell script and returns its output. The script must not contain text from
// outside of this program.
func (c *Cluster) script(ctx context.Context, pod, script string, in io.Reader) (int, string, error) {
	var out, errs bytes.Buffer
	code, err := c.container(pod).Run(ctx, transport.Command{Args: []string{"sh", "-c", script}, Stdin: in, Stdout: &out, Stderr: &errs})
	text := out.String()
	if code != 0 {
		text += errs.String()
	}
	return code, strings.TrimSpace(text), c.notRun(ctx, "sh", code, err)
}

// fits checks that the program can run on a node.
func fits(p transport.Program, t Target) error {
	f, err := elf.Open(p.File)
	if err != nil {
		return fmt.Errorf("%w: %w", transport.ErrProgram, err)
	}
	defer f.Close()
	if slices.ContainsFunc(f.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
		return hint.New(fmt.Errorf("%w: %s is dynamically linked, and a helper pod has no libraries for it", transport.ErrProgram, p.File),
			"build it with `make build`, or use the one from a release")
	}
	built := map[elf.Machine]string{elf.EM_X86_64: "amd64", elf.EM_AARCH64: "arm64", elf.EM_PPC64: "ppc64le", elf.EM_S390: "s390x", elf.EM_ARM: "arm"}[f.Machine]
	if built == "" || t.Architecture == "" || built == t.Architecture {
		return nil
	}
	return hint.New(fmt.Errorf("%w: %s is %s, and this program is for %s", transport.ErrProgram, t.Name, t.Architecture, built),
		"give the program for %s, from the release of the same version: --node-program FILE", t.Architecture)
}

func (c *Cluster) container(pod string) podexec.Container {
	return podexec.Container{Kube: c.kube, Config: c.config, Namespace: namespace, Pod: pod, Name: ourName}
}

// notRun returns why a program in a pod has not run to its end, or nil.
func (c *Cluster) notRun(ctx context.Context, program string, code int, err error) error {
	switch {
	case code == podexec.Killed:
		return fmt.Errorf("%w: the program was killed, because its pod was deleted or memory was short", transport.ErrConnection)
	case err == nil:
		return nil
	case strings.Contains(err.Error(), "executable file not found"), strings.Contains(err.Error(), "no such file or directory"):
		return hint.New(fmt.Errorf("%w: it cannot run %s: %w", ErrImage, program, err), "give another image that contains sh, cat and chmod: --helper-image IMAGE")
	}
	if err = c.explain(ctx, "create pods/exec", err); errors.Is(err, ErrForbidden) || errors.Is(err, ErrCredentials) || errors.Is(err, ErrAdmission) || ctx.Err() != nil {
		return err
	}
	if !errors.Is(err, transport.ErrConnection) { // for example, because the pod no longer exists
		err = fmt.Errorf("%w: %w", transport.ErrConnection, err)
	}
	return err
}
