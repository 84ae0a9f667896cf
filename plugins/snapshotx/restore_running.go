package snapshotx

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/restore/identity"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// explainSecondCluster adds the members and the next steps to an [identity.SecondCluster]. It returns other errors unchanged.
func (o *RestoreOptions) explainSecondCluster(err error) error {
	second, found := errors.AsType[*identity.SecondCluster](err)
	if !found {
		return err
	}

	place := "this machine has"
	if second.Replaced.Taken {
		place = "it takes"
	}
	running := second.Running
	err = fmt.Errorf("%w: %s the address of member %s, and member %s is still running at %s",
		err, place, nameOf(second.Replaced.Member), nameOf(running.Member), output.Clean(strings.Join(running.PeerURLs, ",")))
	return output.WithHint(err, "%s", o.meanings(second))
}

// meanings returns the commands for each thing that the user may want.
func (o *RestoreOptions) meanings(second *identity.SecondCluster) string {
	local, running := second.Replaced, second.Running
	text := []string{"nothing was changed. Choose what you want to do."}
	if !local.Listens {
		text = append(text, fmt.Sprintf("If the other members have a quorum, %s needs no restore. Replace it, and start it with an empty data directory. Add your flags for TLS:", nameOf(local.Member)),
			lines(replaceCommands(local.Member, running.Member)))
	}

	all := o.again("name", "data-dir", "wal-dir", "initial-advertise-peer-urls", "learner", "all-members", "output-dir").
		Switch("all-members").Flag("output-dir", o.OutputDir).Shell(membershipFlags(second.Old).Words())
	separate := o.again("initial-advertise-peer-urls", "learner").Flag("initial-cluster", o.Name+"="+unusedPeerURL(second.Old))
	return strings.Join(append(text,
		"To return the whole cluster to the snapshot, stop all members, and copy each new directory to its host:", lines([]string{all.String()}),
		"To keep only the members of your command, stop the other ones permanently, and run it again.",
		"For a separate cluster that does not replace a member, such as for a test:", lines([]string{separate.String()}),
	), "\n")
}

// unusedPeerURL returns a peer URL on this machine whose port no old member has.
func unusedPeerURL(old []schema.Member) string {
	for port := 2380; ; port += 1000 {
		suffix := fmt.Sprintf(":%d", port)
		hasPort := func(url string) bool { return strings.HasSuffix(url, suffix) }
		if !slices.ContainsFunc(old, func(m schema.Member) bool { return slices.ContainsFunc(m.PeerURLs, hasPort) }) {
			return "http://localhost" + suffix
		}
	}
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

// restoreCommand returns the command without flags. Its argument selects the same data at any time.
func (o *RestoreOptions) restoreCommand() hint.Command {
	if o.File == stdin {
		return hint.SnapshotX("restore").Shell(stdin)
	}
	return hint.SnapshotX("restore", cmp.Or(o.Archives.Pin(o.File).URL, o.File))
}

// again returns the user's command without some flags, and without credentials.
func (o *RestoreOptions) again(without ...string) hint.Command {
	without = append(without, "initial-cluster", "user", "password", "auth-jwt-token")
	c := o.restoreCommand()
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
