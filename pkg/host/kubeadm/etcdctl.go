package kubeadm

import "github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"

// Etcdctl returns an etcdctl command for the container of an etcd that has kubeadm's defaults. For commands whose duration
// depends on the size of the database, it sets a longer timeout.
func Etcdctl(args string) string { return nodesetup.Default().Etcdctl(args) }
