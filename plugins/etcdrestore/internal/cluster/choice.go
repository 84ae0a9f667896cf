package cluster

import (
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// ChoiceOptions contains the flags for cases in which the sources disagree.
type ChoiceOptions struct {
	ExcludeNode []string
	Members     string
}

// AddFlags adds the flags to fs.
func (o *ChoiceOptions) AddFlags(fs *pflag.FlagSet) {
	addExcludeFlag(fs, &o.ExcludeNode)
	fs.StringVar(&o.Members, "members", "", "etcd members with their peer URLs, as `NAME=URL,...`, if the sources disagree")
}

// Choice returns the value of the flags.
func (o *ChoiceOptions) Choice() topology.Choice {
	return topology.Choice{Exclude: o.ExcludeNode, Members: o.Members}
}

func addExcludeFlag(fs *pflag.FlagSet, nodes *[]string) {
	fs.StringArrayVar(nodes, "exclude-node", nil, "exclude this `NODE` (repeatable)")
}

func addDestroyedFlag(fs *pflag.FlagSet, members *[]string) {
	fs.StringArrayVar(members, "assert-destroyed", nil, "confirm that the old member `NAME` (or its host, peer URL or ID) will never run with its data again (repeatable)")
}
