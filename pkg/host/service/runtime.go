package service

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

// RuntimeUnits returns the services of the container runtime at an endpoint, in the order of their start.
func RuntimeUnits(ctx context.Context, root, endpoint string) []string {
	return nodesetup.RuntimeUnits(endpoint, func(name string) bool {
		status, err := (&Systemd{Name: name, Root: root}).Status(ctx)
		return err == nil && status.Load != "not-found"
	})
}
