package topology_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// members returns the members with these names, such as "cp1 cp2", in a network.
func members(network, names string) (all []schema.Member) {
	for name := range strings.FieldsSeq(names) {
		all = append(all, schema.Member{Name: name, PeerURLs: []string{"https://" + network + name[2:] + ":2380"}})
	}
	return all
}

// TestCheckMembers checks that only addresses prove one control plane, and that no member may be missing (I6).
func TestCheckMembers(t *testing.T) {
	t.Parallel()
	ours := func(names string) []schema.Member { return members("10.0.0.", names) }
	byHand := []schema.Member{{Name: "default", PeerURLs: []string{topology.DefaultPeerURL}}}
	for name, tc := range map[string]struct {
		snapshot, flags []schema.Member
		destroyed       []string
		want            error
	}{
		"the snapshot lists all":          {snapshot: ours("cp1 cp2 cp3")},
		"one has joined since":            {snapshot: ours("cp1 cp2"), flags: ours("cp1 cp2 cp3")},
		"a snapshot of one node":          {snapshot: byHand, flags: ours("cp1 cp2 cp3")},
		"the flags are outdated":          {snapshot: ours("cp1 cp2 cp3"), flags: ours("cp1 cp2 cp3 cp4")},
		"no list has all":                 {snapshot: ours("cp1 cp2"), flags: ours("cp3"), want: topology.ErrUnrelated},
		"only the names are the same":     {snapshot: members("10.9.0.", "cp1 cp2 cp3"), want: topology.ErrUnrelated},
		"the snapshot has another member": {snapshot: ours("cp1 cp2 cp3 cp4"), want: topology.ErrMissingNode},
		"the flags have another member":   {snapshot: byHand, flags: ours("cp1 cp2 cp3 cp4"), want: topology.ErrMissingNode},
		"that member is destroyed":        {snapshot: ours("cp1 cp2 cp3 cp4"), destroyed: []string{"cp4"}},
	} {
		s := topology.Split{Members: ours("cp1 cp2 cp3"), Lists: [][]schema.Member{tc.flags}}
		if err := s.CheckMembers(tc.snapshot, tc.destroyed); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", name, err, tc.want)
		}
	}
}
