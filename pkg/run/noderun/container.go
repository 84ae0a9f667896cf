package noderun

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// A unit can start etcd in a container, as kubespray's does with Docker. Then etcd is not a process of the
// unit, and can run without it:
//
//   - While the unit stops, it waits for "docker stop". If both are killed after the grace period, etcd keeps
//     running until Docker kills it.
//   - When the node boots, Docker starts a container again that was running or had to be killed, because of
//     its restart policy. That also happens if the unit is blocked from starting.
//
// So etcd is found by its database, which it has open for writing.

// writers returns the processes that can write to etcd's old or new data.
func (u unit) writers() ([]service.Process, error) {
	if u.found.Component != controlplane.Etcd {
		return nil, nil
	}
	found, err := service.Writers(datadir.DBPath(u.m.Part.OldData), datadir.DBPath(u.m.Part.NewData))
	if err != nil {
		err = fmt.Errorf("%w: find the processes that use its data: %w", controlplane.ErrNotStopped, err)
	}
	return found, err
}

// keepContainersStopped prevents Docker from starting etcd's container again after it ends. The unit creates
// a new container when it starts.
func (u unit) keepContainersStopped(ctx context.Context) error {
	return u.eachContainer(ctx, "update", "--restart=no")
}

// maxRelease is how long a process may use etcd's data after the unit and the grace period have ended.
// "docker stop" and similar commands kill a container after 10 s.
const maxRelease = 20 * time.Second

// stopContainers stops etcd's container, and waits until no process can write to etcd's data.
func (u unit) stopContainers(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, u.m.Grace+maxRelease)
	defer cancel()

	for {
		left, err := u.writers()
		if err != nil {
			return err
		}
		if len(left) == 0 {
			return nil
		}

		seconds := strconv.Itoa(int((u.m.Grace + time.Second - 1) / time.Second))
		err = errors.Join(u.keepContainersStopped(limited), u.eachContainer(limited, "stop", "-t", seconds))

		task.Wait(limited, 50*time.Millisecond)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if limited.Err() != nil {
			return u.m.InUse(errors.Join(fmt.Errorf("process %d still uses its data", left[0].PID), err))
		}
	}
}

// eachContainer runs a command of Docker for each container that runs etcd. It ignores errors for containers that have
// ended.
func (u unit) eachContainer(ctx context.Context, args ...string) error {
	found, err := u.writers()
	if err != nil {
		return err
	}

	for _, p := range found {
		if p.Docker == "" {
			continue
		}

		var stderr bytes.Buffer
		cmd := exec.CommandContext(ctx, "docker", append(args, p.Docker)...)
		cmd.Stderr = &stderr
		if err := cmd.Run(); err != nil {
			return hint.New(fmt.Errorf("%w: Docker does not %s its container: %w: %s", controlplane.ErrNotStopped, args[0], err, bytes.TrimSpace(stderr.Bytes())), "check that Docker is running: docker ps")
		}
	}
	return nil
}
