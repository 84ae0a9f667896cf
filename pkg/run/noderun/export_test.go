package noderun

import "github.com/etcd-restore/etcd-restore/pkg/host/controlplane"

// Clients returns the pods of the components that use etcd: see Pod.
func (p *Part) Clients() []controlplane.Pod { return pods(p.clients()...) }
