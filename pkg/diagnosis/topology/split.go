package topology

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

var (
	// ErrUnrelated is returned if no member list has all nodes.
	ErrUnrelated = errors.New("neither the snapshot nor a node lists them as members of one cluster")
	// ErrMissingNode is returned if a member is not part of the restore. It may serve a cluster of its own.
	ErrMissingNode = errors.New("the restore has to stop all of them")
)

// lostMachineHint returns the end of a hint about a machine that cannot take part.
func lostMachineHint() hint.Advice {
	return hint.Advise("for a machine that you know to be permanently lost, read: %s", hint.Plugin("plan").Switch("help"))
}

// DefaultPeerURL is the address that etcdutl gives a member without flags.
const DefaultPeerURL = "http://localhost:2380"

// Split contains nodes with the same CAs, whose data is from several clusters.
type Split struct {
	Members  []schema.Member   // one for each node, according to its flags
	Clusters []OldCluster      // not empty; the first one is the cluster that recover would keep
	Lists    [][]schema.Member // from --members, and from the data and the flags of the nodes
}

// OldCluster is one of the old clusters that a restore replaces.
type OldCluster struct {
	Members  []string `json:"members"`  // names of the members that have its data
	Revision int64    `json:"revision"` // the highest one when the plan was made; 0 if it is not known
}

// Name returns the members as text for the user.
func (c OldCluster) Name() string { return notation.List(c.Members) }

// CheckMembers checks that a member list has all nodes, and that this list and the snapshot have no further member that may
// run (I6). destroyed contains the members that the user has named as destroyed.
func (s *Split) CheckMembers(inSnapshot []schema.Member, destroyed []string) error {
	lists := append([][]schema.Member{inSnapshot}, s.Lists...)
	proof := slices.IndexFunc(lists, s.isWithin)
	if proof < 0 {
		err := fmt.Errorf("%s have the data of several clusters, and %w", notation.List(labels(s.Members)), ErrUnrelated)
		return hint.New(err, "name only the nodes of one control plane; if these are all its nodes, confirm that for plan or restore: --members %s", hint.Path(s.flag()))
	}

	var missing []schema.Member
	for _, m := range slices.Concat(inSnapshot, lists[proof]) {
		accountedFor := isAmong(m, s.Members) || isAmong(m, missing) || slices.ContainsFunc(destroyed, m.Is)
		hasAddress := !slices.Equal(m.PeerURLs, []string{DefaultPeerURL})
		if hasAddress && !accountedFor {
			missing = append(missing, m)
		}
	}
	if len(missing) == 0 {
		return nil
	}

	err := fmt.Errorf("the nodes have the data of several clusters, and %w, but it lacks %s", ErrMissingNode, notation.List(labels(missing)))
	return hint.New(err, "add each missing host with --ssh; %s", lostMachineHint())
}

// isWithin reports whether a list has the peer address of each node. Names prove nothing: many clusters have a node cp1.
func (s *Split) isWithin(list []schema.Member) bool {
	for _, m := range s.Members {
		if !slices.ContainsFunc(list, func(listed schema.Member) bool { return schema.SharesURL(listed.PeerURLs, m.PeerURLs) }) {
			return false
		}
	}
	return true
}

// isAmong reports whether a list has a member's name or address.
func isAmong(m schema.Member, list []schema.Member) bool {
	return slices.ContainsFunc(list, func(other schema.Member) bool {
		return other.Label() == m.Label() || schema.SharesURL(other.PeerURLs, m.PeerURLs)
	})
}

// flag returns the value of --members for the nodes.
func (s *Split) flag() string {
	var pairs []string
	for _, m := range s.Members {
		for _, url := range m.PeerURLs {
			pairs = append(pairs, m.Name+"="+url)
		}
	}
	return strings.Join(pairs, ",")
}

func labels(members []schema.Member) (all []string) {
	for _, m := range members {
		all = append(all, m.Label())
	}
	return all
}
