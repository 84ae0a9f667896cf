package cluster

import (
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/topology"
)

// ChoiceOptions contains the flags for cases in which the sources disagree.
type ChoiceOptions struct {
	ExcludeNode []string
	Members     string
}

// AddFlags adds the flags to fs.
func (o *ChoiceOptions) AddFlags(fs *pflag.FlagSet) {
	fs.StringArrayVar(&o.ExcludeNode, "exclude-node", nil, "exclude this `NODE` (repeatable)")
	fs.StringVar(&o.Members, "members", "", "etcd members with their peer URLs, as `NAME=URL,...`, if the sources disagree")
}

// Choice returns the value of the flags.
func (o *ChoiceOptions) Choice() topology.Choice {
	return topology.Choice{Exclude: o.ExcludeNode, Members: o.Members}
}
