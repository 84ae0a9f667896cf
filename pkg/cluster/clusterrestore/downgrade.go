package clusterrestore

import (
	"cmp"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/downgrade"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// Kubelets contains the kubelets that are newer than the API servers after a downgrade. The restore does not change them.
type Kubelets struct {
	Newer   []Kubelet `json:"newer"`
	Unknown string    `json:"unknown,omitempty"` // why the list may be incomplete
}

// Kubelet is the kubelet of a node, as its Node reports it.
type Kubelet struct {
	Node    string `json:"node"`
	Version string `json:"version"`
	OS      string `json:"os"`
}

// settleVersions completes the decision after all nodes have found their manifests: the data is written for the oldest
// etcd that will run. It refuses a downgrade that would change no manifest.
func (p *Plan) settleVersions() error {
	if !p.Decision.Replaces() {
		return nil
	}

	oldest := ""
	replacements := 0
	for name, part := range p.Nodes {
		replacements += len(part.Replacements)
		if p.hasEtcd(name) {
			oldest = noderun.OlderEtcd(oldest, cmp.Or(part.NextEtcd(), notation.MinorVersion(notation.ParseVersion(p.Versions[name]))))
		}
	}
	if replacements == 0 && p.Decision.Downgrade != "" {
		return downgrade.NothingToDo(p.Decision.Downgrade)
	}

	p.Decision.TargetVersion = restore.VersionFor(cmp.Or(oldest, p.Decision.TargetVersion))
	return nil
}
