package node

import (
	"time"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
)

// MachineOptions contains the flags that identify a new machine in the cluster.
type MachineOptions struct {
	ID      string
	Name    string
	Address string
}

// AddFlags adds the flags to fs.
func (o *MachineOptions) AddFlags(fs *pflag.FlagSet) {
	fs.StringVar(&o.ID, "id", "", "run `ID` of the rebuild")
	fs.StringVar(&o.Name, "name", "", "`NAME` of this machine in Kubernetes (default: its host name)")
	fs.StringVar(&o.Address, "address", "", "`IP` of this machine for the other machines (default: the one in --network)")
	_ = fs.MarkHidden("id") // used by workstations to follow the run
}

func (o *MachineOptions) machine(network string, ignore []string) noderebuild.Machine {
	return noderebuild.Machine{ID: o.ID, Name: o.Name, Address: o.Address, Network: network, Ignore: ignore, Now: time.Now()}
}

// checkRuns returns an error while a run is unfinished, because the hint of the next error would be to
// reset the machine.
func (o *NodeOptions) checkRuns() error {
	runs, err := journal.List(o.StateDir)
	if err != nil {
		return err
	}
	for _, r := range runs {
		if err := r.Unfinished(); err != nil {
			return err
		}
	}
	return nil
}
