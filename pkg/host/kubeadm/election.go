package kubeadm

import (
	"cmp"
	"fmt"

	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
)

// elections returns the value of Setup.Elections. As in the scheduler, a flag overrides the configuration file.
func (n Node) elections(pods controlPlane) (all []nodesetup.Election) {
	for _, name := range nodesetup.Controllers() {
		if pods[name] == nil {
			continue
		}
		configured := n.electionFlags(pods.file(name, "config"))
		all = append(all, nodesetup.ElectionOf(name, func(flag string) string { return cmp.Or(pods.flag(name, flag), configured[flag]) }))
	}
	return all
}

// electionFlags returns the section leaderElection of a scheduler's configuration file, by the names of the same flags. It
// returns nil if the file cannot be read.
func (n Node) electionFlags(file string) map[string]string {
	var config struct {
		LeaderElection struct {
			LeaderElect                                    *bool
			LeaseDuration, ResourceName, ResourceNamespace string
		}
	}
	if yaml.Unmarshal([]byte(n.smallFile(file)), &config) != nil {
		return nil
	}

	e := config.LeaderElection
	flags := map[string]string{
		"leader-elect-lease-duration":     e.LeaseDuration,
		"leader-elect-resource-name":      e.ResourceName,
		"leader-elect-resource-namespace": e.ResourceNamespace,
	}
	if e.LeaderElect != nil {
		flags["leader-elect"] = fmt.Sprint(*e.LeaderElect)
	}
	return flags
}
