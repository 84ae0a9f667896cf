package cri

import (
	"cmp"

	"github.com/etcd-restore/etcd-restore/pkg/host/service"
)

// LastWords returns the error with which the program of an exited container ended, as the program has
// logged it, or else the runtime's message. It returns "" if the container has not exited, or if there is
// neither. The error is a single line.
func (c Container) LastWords() string {
	if c.State != Exited {
		return ""
	}
	return cmp.Or(service.LastError(service.ContainerLog(c.Log)), service.ShortenError(c.Message))
}
