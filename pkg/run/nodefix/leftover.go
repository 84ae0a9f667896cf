package nodefix

import (
	"context"
	"errors"
	"fmt"
	"os"
	"syscall"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// planLeftover ends an etcd that does not answer, and keeps the pod from starting with the same data. The runtime has lost such a
// process, or an administrator has started it. Its acknowledged writes are on the disk, so the pod continues with all of them.
func planLeftover(ctx context.Context, n *Node, _ decision.EndLeftover) (*Plan, error) {
	if !n.Report.HasLeftover() {
		return nil, errors.New("no etcd outside its pod has the data")
	}
	db := datadir.DBPath(n.Report.Data.Path)
	leftover, err := findLeftover(ctx, db)
	if err != nil {
		return nil, err
	}
	kubelet, err := planKubeletRestart(ctx, n, decision.RestartKubelet{})
	if err != nil {
		return nil, err
	}

	end := func(ctx context.Context, keep string) error {
		if err := endWriter(ctx, leftover.PID, db); err != nil {
			return err
		}
		return kubelet.Do(ctx, keep) // that ends the back-off of the pod
	}
	p := &Plan{Does: fmt.Sprintf("end the etcd outside its pod (PID %d), and %s", leftover.PID, kubelet.Does), Effect: kubelet.Effect, Do: end}
	p.Programs = append(p.Programs, Program{Name: nodesetup.EtcdComponent, State: running})
	return p, nil
}

// findLeftover returns the etcd that writes to a database. It returns an error if systemd or Docker would start it again.
func findLeftover(ctx context.Context, db string) (*service.Process, error) {
	writers, err := service.Writers(db)
	if err != nil {
		return nil, err
	}
	if len(writers) != 1 || !writers[0].Runs("etcd") {
		return nil, fmt.Errorf("%s is not in use by exactly one etcd", db)
	}

	p := &writers[0]
	if p.Docker != "" {
		return nil, fmt.Errorf("the Docker container %.12s runs that etcd", p.Docker)
	}
	if p.Unit == "" {
		return p, nil
	}
	status, err := (&service.Systemd{Name: p.Unit}).Status(ctx)
	if err == nil && status.PID == p.PID { // otherwise it is only a descendant, as of sshd or of the runtime
		err = fmt.Errorf("%s runs that etcd, and may start it again", p.Unit)
	}
	return p, err
}

// endWriter ends a process, and waits until it has closed a file. An etcd that hangs ignores SIGTERM.
func endWriter(ctx context.Context, pid int, file string) error {
	process, err := os.FindProcess(pid) // the handle never refers to a later process with this ID
	if err != nil {
		return err
	}
	if err := process.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	if !task.Wait(ctx, stopGrace) {
		return ctx.Err()
	}
	if err := process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}

	return await(ctx, func(context.Context) error {
		writers, err := service.Writers(file)
		for _, w := range writers {
			if w.PID == pid {
				return fmt.Errorf("process %d does not end, so it may be waiting for its disk", pid)
			}
		}
		return err
	})
}
