package cri

import "github.com/etcd-restore/etcd-restore/internal/base/logerror"

// LastWords returns the error with which the program of an exited container ended, as the program has
// logged it. It returns "" if the container has not exited or its log contains no such error. The error is
// a single line of the log.
func (c Container) LastWords() string {
	if c.State != Exited || c.Log == "" {
		return ""
	}
	return logerror.Last(logerror.OfContainer(c.Log))
}
