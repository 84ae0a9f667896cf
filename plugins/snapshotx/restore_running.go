package snapshotx

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// errSecondCluster is returned if a restore may be meant to repair one member of a cluster that is still running.
var errSecondCluster = errors.New("the restored member would form a second cluster")

// refuseSecondCluster returns errSecondCluster if this machine has the address of an old member, and another old member
// is still running. It is for a command line that names no membership, and so does not show what the user wants.
func (o *RestoreOptions) refuseSecondCluster(ctx context.Context, plan *restore.Plan) error {
	if len(plan.OldMembers) < 2 {
		return nil
	}
	peers, err := etcdclient.ProbePeers(ctx, plan.OldMembers, o.DialTimeout)
	if err != nil {
		return output.WithHint(err, "name the members of the new cluster with --initial-cluster")
	}

	// If several members have addresses of this machine, the restore is probably for one that is down.
	slices.SortStableFunc(peers, func(a, b etcdclient.Peer) int { return cmp.Compare(o.likelihood(b), o.likelihood(a)) })
	for _, local := range peers {
		i := slices.IndexFunc(peers, func(p etcdclient.Peer) bool { return p.Listens && p.ID != local.ID })
		if !local.Local || i < 0 {
			continue
		}
		err := fmt.Errorf("%w: this machine has the address of member %s, and member %s is still running at %s",
			errSecondCluster, nameOf(local.Member), nameOf(peers[i].Member), output.Clean(strings.Join(peers[i].PeerURLs, ",")))
		return output.WithHint(err, "%s", o.meanings(plan, local, peers[i]))
	}
	return nil
}

// likelihood ranks the old members by how probably the user wants to restore them.
func (o *RestoreOptions) likelihood(p etcdclient.Peer) int {
	switch {
	case p.Listens:
		return 0
	case p.Name != o.Name:
		return 1
	}
	return 2
}

// meanings returns the commands for each thing that the user may want.
func (o *RestoreOptions) meanings(plan *restore.Plan, local, running etcdclient.Peer) string {
	text := []string{"nothing was changed. Choose what you want to do."}
	if !local.Listens {
		text = append(text, fmt.Sprintf("If the other members have a quorum, %s needs no restore. Replace it, and start it with an empty data directory. Add your flags for TLS:", nameOf(local.Member)),
			lines(replaceCommands(local.Member, running.Member)))
	}

	all := o.again("name", "data-dir", "wal-dir", "initial-advertise-peer-urls", "learner", "all-members", "output-dir").
		Switch("all-members").Flag("output-dir", o.OutputDir).Shell(membershipFlags(plan.OldMembers).Words())
	separate := o.again().Flag("initial-cluster", o.initialCluster())
	return strings.Join(append(text,
		"To return the whole cluster to the snapshot, stop all members, and copy each new directory to its host:", lines([]string{all.String()}),
		"For a separate cluster that does not replace a member, such as for a test:", lines([]string{separate.String()}),
	), "\n")
}

// replaceCommands returns the commands of etcdctl that replace a member, through a running one.
func replaceCommands(broken, running schema.Member) []string {
	list := func(urls []string) string { return output.Quote(output.Clean(strings.Join(urls, ","))) }
	remove := "etcdctl member remove " + schema.MemberKey(broken.ID)
	add := fmt.Sprintf("etcdctl member add %s --peer-urls %s", hint.Path(nameOf(broken)), list(broken.PeerURLs))
	if broken.IsLearner {
		add += " --learner"
	}
	if len(running.ClientURLs) == 0 { // it had not started when the snapshot was taken
		return []string{remove, add}
	}

	endpoints := " --endpoints " + list(running.ClientURLs)
	return []string{remove + endpoints, add + endpoints}
}

// again returns the user's command without some flags, and without credentials.
func (o *RestoreOptions) again(without ...string) hint.Command {
	without = append(without, "initial-cluster", "user", "password", "auth-jwt-token")
	c := hint.SnapshotX("restore", o.File)
	if o.File == stdin {
		c = hint.SnapshotX("restore").Shell(stdin)
	}

	o.flags.Visit(func(f *pflag.Flag) {
		list, isList := f.Value.(pflag.SliceValue)
		switch {
		case slices.Contains(without, f.Name):
		case isList:
			c = c.Flag(f.Name, list.GetSlice()...)
		case f.NoOptDefVal == "":
			c = c.Flag(f.Name, f.Value.String())
		case f.NoOptDefVal == f.Value.String():
			c = c.Switch(f.Name)
		default:
			c = c.Flag(f.Name+"=", f.Value.String())
		}
	})
	return c
}
