package noderebuild

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/test/support/sample"
)

// TestNoSecondCluster generates random histories of clusters in which machines join, are removed, are restored
// alone, and rejoin. After each step, it tries all choices of machines that the user can assert to be destroyed. If a
// choice is enough for a rebuild, the other machines must not have a quorum of the cluster (I6).
func TestNoSecondCluster(t *testing.T) {
	t.Parallel()
	random := sample.Rand(t)
	accepted := 0
	for range 100 {
		h := newHistory(random)
		for range 25 {
			h.step()
			accepted += h.check(t)
			if t.Failed() {
				return
			}
		}
	}
	if accepted == 0 {
		t.Error("no choice was enough for a rebuild")
	}
}

// history is the history of a cluster and of its archive.
type history struct {
	random  *rand.Rand
	steps   []string
	members []schema.Member   // current members
	objects map[string]string // current objects by key, which are also in the archive
	base    []schema.Member   // members in the last base snapshot: the archive has no newer ones
	created int               // number of machines so far
}

func newHistory(random *rand.Rand) *history {
	h := &history{random: random, objects: map[string]string{}}
	for range 1 + 2*random.IntN(2) {
		h.begin()
		h.start(len(h.members) - 1)
	}
	h.snapshot()
	return h
}

// step changes the cluster or archives a snapshot.
func (h *history) step() {
	at := h.random.IntN(len(h.members))
	switch h.random.IntN(6) {
	case 0:
		h.begin()
	case 1:
		h.start(at)
	case 2:
		if len(h.members) > 1 {
			h.remove(at)
		}
	case 3:
		h.restore(at)
	case 4:
		h.rejoin()
	case 5:
		h.snapshot()
	}
}

func (h *history) note(format string, args ...any) {
	h.steps = append(h.steps, fmt.Sprintf(format, args...))
}

func host(id uint64) string { return fmt.Sprintf("10.0.0.%d", id) }
func node(id uint64) string { return fmt.Sprintf("/registry/minions/node-%d", id) }
func pod(id uint64) string  { return fmt.Sprintf("/registry/pods/kube-system/etcd-node-%d", id) }

// begin adds a new machine to the cluster. Its member is a learner without a name, and it has a Node.
func (h *history) begin() {
	h.created++
	h.add(uint64(h.created))
}

func (h *history) add(id uint64) {
	h.note("%d joins", id)
	h.members = append(h.members, schema.Member{ID: id, PeerURLs: []string{"https://" + host(id) + ":2380"}, IsLearner: true})
	h.objects[node(id)] = fmt.Sprintf(`"metadata":{},"status":{"addresses":[{"address":%q}]}`, host(id))
	h.objects[pod(id)] = fmt.Sprintf(`"metadata":{},"spec":{"nodeName":"node-%d"},"status":{"hostIP":%q}`, id, host(id))
}

// start promotes a learner. For a voter, it adds the control-plane label to the Node. Some members have
// another name than their Nodes.
func (h *history) start(at int) {
	m := &h.members[at]
	if m.IsLearner {
		m.IsLearner, m.Name = false, []string{"node-", "etcd-"}[m.ID%2]+fmt.Sprint(m.ID)
		h.note("%d votes", m.ID)
		return
	}
	h.objects[node(m.ID)] = fmt.Sprintf(`"metadata":{"labels":{"node-role.kubernetes.io/control-plane":""}},"status":{"addresses":[{"address":%q}]}`, host(m.ID))
	h.note("%d has its label", m.ID)
}

// remove removes a member. Its Node and pod stay or are removed together.
func (h *history) remove(at int) {
	id := h.members[at].ID
	h.members = slices.Delete(slices.Clone(h.members), at, at+1)
	if !slices.ContainsFunc(h.members, func(m schema.Member) bool { return !m.IsLearner }) {
		h.members[0].IsLearner = false
	}
	if h.random.IntN(2) == 0 {
		delete(h.objects, node(id))
		delete(h.objects, pod(id))
	}
	h.note("%d is removed", id)
}

// restore creates a new cluster of one member with the same objects. Its archiver starts with a snapshot, unless
// the machine is lost before.
func (h *history) restore(at int) {
	only := h.members[at]
	only.IsLearner = false
	h.members = []schema.Member{only}
	h.note("%d is restored alone", only.ID)
	if h.random.IntN(4) > 0 {
		h.snapshot()
	}
}

// rejoin adds a machine again that has a Node, but is not a member.
func (h *history) rejoin() {
	for id := uint64(1); id <= uint64(h.created); id++ {
		if h.objects[node(id)] != "" && !slices.ContainsFunc(h.members, func(m schema.Member) bool { return m.ID == id }) {
			h.add(id)
			h.start(len(h.members) - 1)
			return
		}
	}
}

func (h *history) snapshot() {
	h.base = slices.Clone(h.members)
	h.note("a snapshot is archived")
}

// check tries all choices of destroyed machines, and returns how many of them are enough for a rebuild.
func (h *history) check(t *testing.T) (accepted int) {
	t.Helper()
	var old contents.MachineList
	for _, m := range h.base {
		old.AddMember(m)
	}
	for _, key := range slices.Sorted(maps.Keys(h.objects)) {
		old.AddObject(key, []byte(`{"apiVersion":"v1","kind":"Any",`+h.objects[key]+`}`))
	}
	for choice := range 1 << len(h.members) {
		destroyed, voters, running := []string{}, 0, 0
		for id := uint64(1); id <= uint64(h.created); id++ { // all removed machines are destroyed
			if at := slices.IndexFunc(h.members, func(m schema.Member) bool { return m.ID == id }); at < 0 || choice>>at&1 == 1 {
				destroyed = append(destroyed, host(id))
			}
		}
		for i, m := range h.members {
			if !m.IsLearner {
				voters++
				running += 1 - choice>>i&1
			}
		}
		if checkAsserted(old, destroyed) != nil {
			continue
		}
		accepted++
		if running > voters/2 {
			t.Fatalf("%s.\nA rebuild is allowed if %v are destroyed, but %d of %d voters can run", strings.Join(h.steps, ", "), destroyed, running, voters)
		}
	}
	return accepted
}
