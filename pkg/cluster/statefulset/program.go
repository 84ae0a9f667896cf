package statefulset

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/pod"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Program is the path of this program in the image of a release.
const Program = "/usr/local/bin/kubectl-etcd_restore"

func (w *WorkPod) image() string {
	if w.needsCopy {
		return cmp.Or(w.set.options.HelperImage, w.set.etcd.Image)
	}
	return w.set.options.Image
}

// program returns the path of this program in the work pod.
func (w *WorkPod) program() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return cmp.Or(w.copied, Program)
}

// otherImage is the hint if the image of the work pods cannot be used. It names none: the pod gets the data of etcd.
func (w *WorkPod) otherImage() string {
	const shell = "give any image with sh, cat, chmod and sleep that you trust: --helper-image IMAGE"
	if w.needsCopy {
		return shell
	}
	return "use --image for another image of this version of the program, or " + shell
}

// awaitProgram starts the program that matches the pattern $0 when it has arrived. Its directory depends on the processor
// of the node. It waits two minutes for the copy to begin, and an hour for its end.
const awaitProgram = `trap exit TERM; n=0; limit=120
while :; do
	for file in $0; do [ ! -x "$file" ] || exec "$file" node idle; done
	for part in ` + scratch + `/*` + transport.PartSuffix + ` ` + transport.Programs + `; do [ ! -e "$part" ] || limit=3600; done
	n=$((n + 1)); [ $n -le $limit ] && sleep 1 || exit
done`

// scratch is the empty directory of a work pod.
const scratch = "/var/lib"

// idle returns the first process of a work pod.
func (w *WorkPod) idle() []string {
	if w.needsCopy {
		return []string{"sh", "-c", strings.ReplaceAll(awaitProgram, "$", "$$"), transport.Program{SHA256: "*"}.Path()} // the kubelet expands $
	}
	return []string{Program, "node", "idle"}
}

// install copies the program into the work pod.
func (w *WorkPod) install(ctx context.Context) error {
	builds, err := w.set.options.Copy.Set()
	if err != nil {
		return err
	}
	d := transport.Delivery{
		Node: w.pod, Choose: builds.Static, Progress: w.set.options.Copy.Progress,
		Session: func(stdin io.Reader, stdout io.Writer) error { return w.script(ctx, stdin, stdout) },
	}
	w.copied, err = d.Run(ctx)
	return err
}

// script runs the script that receives the program.
func (w *WorkPod) script(ctx context.Context, stdin io.Reader, stdout io.Writer) error {
	s := w.set
	var stderr strings.Builder
	code, err := s.container(w.name, manager).Run(ctx, transport.Command{Args: transport.PodScript(scratch), Stdin: stdin, Stdout: stdout, Stderr: &stderr})
	if code == pod.Killed {
		err = errors.New("the copy of the program was killed")
	}
	if err != nil || code == 0 {
		if stateErr := w.state(ctx); stateErr != nil {
			return stateErr
		}
		return s.explain("create pods/exec", err)
	}

	f := transport.DeliveryFailureOf(code, stderr.String())
	err = fmt.Errorf("in %s: %w", w.image(), f.Err())
	switch f.Cause {
	case transport.NoExec:
		return hint.New(err, "give --image with an image that contains the program; to build one, see: %s", hint.Help("install"))
	case transport.NoStart:
		return hint.New(err, "if the image has no uname, give the program for the node's processor: --node-program FILE")
	}
	return hint.Default(err, "%s", w.otherImage())
}
