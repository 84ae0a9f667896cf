package pod

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeprogram"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// equip copies the program to the node, unless the node is known to have it.
func (n *Node) equip(ctx context.Context) error {
	if !n.bare {
		return nil
	}

	d := transport.Delivery{
		Node: n.Name(), Progress: n.opts.Program.Progress,
		Choose: func(string) (*nodeprogram.Build, error) { return n.build, nil },
		Session: func(stdin io.Reader, stdout io.Writer) error {
			if err := n.ensurePod(ctx); err != nil { // it may have ended during an earlier attempt
				return err
			}
			if err := n.cluster.script(ctx, n.name, n.target.scratch(), stdin, stdout); err != nil {
				return fmt.Errorf("%s: copy the program to the node: %w", n.Name(), err)
			}
			return nil
		},
	}

	_, err := d.Run(ctx)
	n.bare = err != nil
	return err
}

// otherImage is the hint for an image in which the program cannot be received.
const otherImage = "give another image that contains sh, cat and chmod: --helper-image IMAGE"

// script runs the script that receives the program.
func (c *Cluster) script(ctx context.Context, pod, scratch string, stdin io.Reader, stdout io.Writer) error {
	var stderr strings.Builder
	code, err := c.container(pod).Run(ctx, transport.Command{Args: transport.PodScript(scratch), Stdin: stdin, Stdout: stdout, Stderr: &stderr})
	if err := c.notRun(ctx, "sh", code, err); err != nil {
		return err
	}
	if code == 0 {
		return nil
	}
	return scriptError(transport.DeliveryFailureOf(code, stderr.String()))
}

// scriptError returns the error for a script that has failed.
func scriptError(f transport.DeliveryFailure) error {
	switch f.Cause {
	case transport.NoTool, "": // some runtimes report a missing shell only as an exit code
		return hint.New(fmt.Errorf("%.0w%w", errTools, f.Err()), otherImage)
	case transport.NoExec:
		return hint.New(f.Err(), "connect over ssh, which can use other directories: --ssh root@HOST")
	case transport.NoWrite:
		return hint.New(f.Err(), "check the free space on the node: df -h %s", transport.Dir)
	}
	return f.Err()
}

// buildFor returns the build that can run in a pod on a node.
func buildFor(p transport.Program, t Target) (*nodeprogram.Build, error) {
	builds, err := p.Set()
	if err != nil {
		return nil, err
	}
	return builds.Static(t.Architecture)
}

func (c *Cluster) container(pod string) Container {
	return Container{Kube: c.kube, Config: c.config, Namespace: namespace, Pod: pod, Name: ourName}
}

// notRun returns why a program in a pod has not run to its end, or nil.
func (c *Cluster) notRun(ctx context.Context, program string, code int, err error) error {
	switch {
	case code == Killed:
		return fmt.Errorf("%w: the program was killed, because its pod was deleted or memory was short", transport.ErrConnection)
	case err == nil:
		return nil
	case strings.Contains(err.Error(), "executable file not found"), strings.Contains(err.Error(), "no such file or directory"):
		return hint.New(fmt.Errorf("%w: it cannot run %s: %w", ErrImage, program, err), otherImage)
	}

	if err = c.explain(ctx, "create pods/exec", err); errors.Is(err, ErrForbidden) || errors.Is(err, ErrCredentials) || errors.Is(err, ErrAdmission) || ctx.Err() != nil {
		return err
	}
	if !errors.Is(err, transport.ErrConnection) { // for example, because the pod no longer exists
		err = fmt.Errorf("%w: %w", transport.ErrConnection, err)
	}
	return err
}
