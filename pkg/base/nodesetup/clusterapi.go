package nodesetup

import (
	"cmp"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// ManagedCluster is the object Cluster with which Cluster API manages the machines. It is in the management cluster.
type ManagedCluster struct {
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

// ManagedClusterOf returns the cluster in the annotations of a Node, or nil if they show no machine of Cluster API.
func ManagedClusterOf(annotations map[string]string) *ManagedCluster {
	const prefix = "cluster.x-k8s.io/"
	name := annotations[prefix+"cluster-name"]
	if name == "" && annotations[prefix+"machine"] == "" {
		return nil
	}

	unnamed := UnnamedCluster()
	return &ManagedCluster{Namespace: cmp.Or(annotations[prefix+"cluster-namespace"], unnamed.Namespace), Name: cmp.Or(name, unnamed.Name)}
}

// UnnamedCluster returns placeholders for a cluster whose name is not known.
func UnnamedCluster() *ManagedCluster {
	return &ManagedCluster{Namespace: "NAMESPACE", Name: "CLUSTER"}
}

// Pause returns the commands that stop Cluster API from replacing machines and removing etcd members.
func (c *ManagedCluster) Pause() []string { return c.commands("true", "=true") }

// Resume returns the commands that end a pause.
func (c *ManagedCluster) Resume() []string { return c.commands("false", "-") }

// commands returns the commands that set spec.paused, and that change the annotation of EKS Anywhere, whose controller would
// end the pause.
func (c *ManagedCluster) commands(paused, annotation string) (all []string) {
	const kubectl = "kubectl --context MANAGEMENT "
	name := hint.Path(c.Name)
	if c.Namespace == "eksa-system" {
		all = append(all, kubectl+"annotate clusters.anywhere.eks.amazonaws.com "+name+" anywhere.eks.amazonaws.com/paused"+annotation)
	}
	return append(all, kubectl+"-n "+hint.Path(c.Namespace)+" patch clusters.cluster.x-k8s.io "+name+` --type merge -p '{"spec":{"paused":`+paused+`}}'`)
}
