package statefulset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/internal/protocol/podexec"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
)

// Program is the path of this program in the image of a release.
const Program = "/usr/local/bin/kubectl-etcd_restore"

func (s *Set) image() string { return cmp.Or(s.options.Image, s.etcd.Image) }

// program returns the path of this program in a work pod.
func (s *Set) program() string {
	if s.options.Copy != nil {
		return s.options.Copy.Path()
	}
	return Program
}

// otherImage is the hint if the image of the work pods cannot be used. It names none: the pod gets the data of etcd.
func (s *Set) otherImage() string {
	const shell = "give any image with sh, cat, chmod and sleep that you trust: --helper-image IMAGE"
	if s.options.Copy != nil {
		return shell
	}
	return "use --image for another image of this version of the program, or " + shell
}

// awaitProgram starts the program $0 when it has arrived. It waits two minutes for the copy to begin, and an hour for its end.
const awaitProgram = `trap exit TERM; n=0; limit=120
until [ -x "$0" ]; do
	[ ! -e ` + arrived + ` ] || limit=3600
	n=$((n + 1)); [ $n -le $limit ] && sleep 1 || exit
done
exec "$0" node idle`

// arrived is the program before it has checked its hash. It is in the empty directory of the work pod.
const arrived = "/var/lib/etcd-restore-program"

// idle returns the first process of a work pod.
func (s *Set) idle() []string {
	if s.options.Copy != nil {
		return []string{"sh", "-c", strings.ReplaceAll(awaitProgram, "$", "$$"), s.program()} // the kubelet expands $
	}
	return []string{Program, "node", "idle"}
}

// install copies the program into the work pod.
func (w *WorkPod) install(ctx context.Context) error {
	const script, notFound = `cat >"$0" && chmod 0700 "$0" && exec "$0" node install "$1"`, 127
	s, program := w.set, w.set.options.Copy
	file, err := os.Open(program.File)
	if err != nil {
		return fmt.Errorf("%w: %w", transport.ErrProgram, err)
	}
	defer file.Close()
	var said strings.Builder
	code, err := s.container(w.name, manager).Run(ctx, transport.Command{Args: []string{"sh", "-c", script, arrived, program.SHA256}, Stdin: file, Stderr: &said})
	if code == podexec.Killed {
		err = errors.New("the copy of the program was killed")
	}
	if err != nil || code == 0 {
		return cmp.Or(w.state(ctx), s.explain("create pods/exec", err))
	}
	err = fmt.Errorf("%w: in %s: %s", transport.ErrProgram, s.image(), strings.TrimSpace(said.String()))
	if code == notFound {
		return hint.New(err, "the program has to be static, as from make build; or %s", s.otherImage())
	}
	return hint.New(err, "it is for %s; if the node has another processor, give the program for that: --node-program FILE", program.Machine)
}
