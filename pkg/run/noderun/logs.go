package noderun

import (
	"cmp"
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
)

// withLog adds the end of a component's log to an error, if the plan has that component. A rebuild has no Part.
func (m *Machine) withLog(ctx context.Context, err error, component string) error {
	if m.Part == nil || !m.Part.Runs(component) {
		return err
	}
	return m.list(m.Old, m.Part.manifest(component))[0].WithLog(ctx, err)
}

// WithLogs adds to err how the logs of those pods end whose containers have exited. If none has, it adds the end of the
// first pod's log. It returns nil if err is nil.
func WithLogs(ctx context.Context, err error, n *controlplane.Node, pods ...controlplane.Pod) error {
	if err == nil || ctx.Err() != nil {
		return err
	}

	first := ""
	anyExited := false
	for i, p := range pods {
		line, exited := logEnd(ctx, n, p)
		if exited {
			err = withLine(err, p.Component, line)
			anyExited = true
		} else if i == 0 {
			first = line
		}
	}

	if anyExited {
		return err
	}
	return withLine(err, pods[0].Component, first)
}

// logEnd returns the end of the newest log of a pod, and whether that container has exited. A container that has just
// been restarted has not logged the cause yet, so logEnd prefers a container that has exited with an error.
func logEnd(ctx context.Context, n *controlplane.Node, p controlplane.Pod) (line string, exited bool) {
	found, _ := n.Find(ctx, p) // without the runtime, the log is unknown
	if len(found) == 0 {
		return "", false
	}

	for _, c := range found[0].Containers { // newest first
		if c.Name != cmp.Or(p.Container, p.Component) {
			continue
		}

		end := service.LogEnd(service.ContainerLog(c.Log))
		if c.State == cri.Exited && c.ExitCode != 0 && end != "" {
			return end, true
		}
		if line == "" {
			line = end
		}
	}
	return line, false
}

func withLine(err error, name, line string) error {
	if line == "" {
		return err
	}
	return fmt.Errorf("%w; the log of %s ends with: %s", err, name, line)
}
