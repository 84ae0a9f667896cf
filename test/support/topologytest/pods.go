package topologytest

import (
	"errors"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// InPods changes all nodes to the pods of a StatefulSet. A node without a report has no work pod.
func InPods(in *topology.Input) {
	in.Kubernetes, in.KubernetesErr, in.ThroughKubernetes = nil, nil, true
	for i, a := range in.Answers {
		r := a.Report
		if r == nil {
			in.Answers[i].Err = errors.New("its work pod does not start")
			continue
		}
		etcdOnly(r, true)
		r.Etcd.Unit, r.Etcd.RunBy, r.Runtime.Error, r.Kubelet.Error = "", nodesetup.StatefulSet, "", ""
	}
}
