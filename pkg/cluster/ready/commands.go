package ready

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Commands contains the parts of commands that the user can paste. Flags begin with a space.
type Commands struct {
	hint.Target          // with the flags that the user has typed
	SSH         []string // hosts, including those that the command hosts has stored
	SSHFlags    string   // the other flags for the nodes, including stored ones
	Login       string   // ssh with the configuration file of the nodes, without a host
	Sudo        bool     // the login needs sudo to become root
	Keys        string   // flags with all key files of the archive
	StoreKey    string   // the flag in Keys with the key of the store, which archivers need, too
	MaxAge      string   // value of --max-age; "" for the default
	InNode      []string // steps that run this command inside a node of kind or minikube; nil for other clusters
}

// onPage returns a command for a page that is read on another machine. It has these flags for the cluster, and none of the
// user's key files.
func (c Commands) onPage(command hint.Command, flags string) string {
	return command.Via(flags).For(hint.Target{Program: c.Program})
}

// Hosts returns the command that stores the ssh hosts, with additional nodes.
func (c Commands) Hosts(more []string) string {
	return hint.Plugin("hosts").Via(c.overSSH(more) + c.Connection).For(c)
}

// overSSH returns all flags for the nodes, with additional nodes.
func (c Commands) overSSH(more []string) string {
	hosts := slices.Clone(c.SSH)
	for _, name := range more {
		hosts = append(hosts, "root@"+name)
	}
	return hint.Command{}.List("ssh", hosts).Words() + c.SSHFlags
}
