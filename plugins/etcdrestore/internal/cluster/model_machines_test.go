package cluster_test

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// This file has the truth about the machines of TestModel, and the behavior of their etcd.

const (
	lastWrite  = 48211 // the revision of the last write that the cluster has acknowledged
	olderWrite = 48100 // that of a copy from before it
	emptyStart = 70    // that of a cluster which has started empty
)

// store is a data directory.
type store struct {
	revision int64
	damaged  bool // its WAL
	empty    bool // it belongs to a cluster that has started without data
}

// machine is a control-plane node.
type machine struct {
	off, noKubelet, noManifest bool
	runs, hangs                bool // etcd

	data   *store // nil if the directory is empty
	moved  *store // in /var/lib/etcd.old
	hidden *store // on a disk that is not mounted
}

// faults returns what can happen to a machine. Each fault also ends its etcd, except where it says otherwise.
func faults() map[string]func(*machine) {
	return map[string]func(*machine){
		"is off":                 func(m *machine) { m.off = true },
		"has no kubelet":         func(m *machine) { m.noKubelet = true },
		"has no manifest":        func(m *machine) { m.noManifest = true },
		"hangs":                  func(m *machine) { m.hangs = true },
		"has lost its data":      func(m *machine) { m.data = nil },
		"has its data moved":     (*machine).moveData,
		"has a hidden disk":      func(m *machine) { m.hidden, m.data = cmp.Or(m.hidden, m.data), nil },
		"has a damaged WAL":      func(m *machine) { m.replace(&store{revision: olderWrite, damaged: true}) },
		"was behind":             func(m *machine) { m.replace(&store{revision: olderWrite}) },
		"has got a copy by hand": (*machine).putCopyBack,
	}
}

func (m *machine) moveData() {
	m.moved = cmp.Or(m.moved, m.data)
	m.data = nil
}

// putCopyBack is a repair by hand that was given up before the kubelet was started.
func (m *machine) putCopyBack() {
	m.moveData()
	m.data = &store{revision: olderWrite}
	m.noKubelet = true
}

// replace changes the data of a machine that has some.
func (m *machine) replace(s *store) {
	if m.data != nil {
		m.data = s
	}
}

// takesPart reports whether the etcd of a machine can be part of the cluster's quorum.
func (m *machine) takesPart() bool { return m.runs && !m.hangs && !m.data.empty }

// machines is a control plane.
type machines []*machine

// drawMachines returns a control plane with two or three faults, and their description.
func drawMachines(random *rand.Rand) (machines, string) {
	all := make(machines, []int{1, 3, 3, 3}[random.IntN(4)])
	for i := range all {
		all[i] = &machine{data: &store{revision: lastWrite}, runs: true}
	}

	names := slices.Sorted(maps.Keys(faults()))
	story := []string{fmt.Sprint(len(all), " nodes")}
	for range 2 + random.IntN(2) {
		i := random.IntN(len(all))
		name := names[random.IntN(len(names))]
		if name == "was behind" { // a majority has each acknowledged write
			names = slices.DeleteFunc(names, func(other string) bool { return other == name })
		}

		faults()[name](all[i])
		all[i].runs = false
		story = append(story, fmt.Sprintf("cp%d %s", i+1, name))
	}
	all.settle()
	return all, strings.Join(story, ", ")
}

// settle lets the kubelets start etcd, and a quorum replicate its best log.
func (all machines) settle() {
	for i, m := range all {
		if m.runs || m.off || m.noKubelet || m.noManifest {
			continue
		}
		if m.data == nil && i == 0 { // only the manifest of kubeadm's first node begins a cluster
			m.data = &store{revision: emptyStart, empty: true}
		}
		m.runs = m.data != nil && !m.data.damaged
	}

	if revision := all.served(); revision > 0 {
		for _, m := range all {
			if m.takesPart() {
				m.data = &store{revision: revision}
			}
		}
	}
}

// served returns the revision that a quorum serves, or 0 if there is none.
func (all machines) served() (revision int64) {
	votes := 0
	for _, m := range all {
		if m.takesPart() {
			votes++
			revision = max(revision, m.data.revision)
		}
	}
	if votes <= len(all)/2 {
		return 0
	}
	return revision
}

// newest returns the highest revision of the cluster that any disk has.
func (all machines) newest() (revision int64) {
	for _, m := range all {
		for _, s := range []*store{m.data, m.moved, m.hidden} {
			if s != nil && !s.empty {
				revision = max(revision, s.revision)
			}
		}
	}
	return revision
}

// emptyClusters returns the number of machines that have started an empty cluster.
func (all machines) emptyClusters() (count int) {
	for _, m := range all {
		if m.data != nil && m.data.empty {
			count++
		}
	}
	return count
}

// input returns what a survey finds.
func (all machines) input(t *testing.T) topology.Input {
	t.Helper()
	text := []string{"all well"}
	for i, m := range all {
		for _, fate := range m.fates(all.served() > 0) {
			text = append(text, fmt.Sprintf("cp%d %s", i+1, fate))
		}
	}
	if all.served() == 0 {
		text = append(text, "no API")
	}

	in := topologytest.Situation(t, len(all), strings.Join(text, ", "))
	for i, a := range in.Answers {
		if a.Report != nil {
			all[i].setRevisions(a.Report)
			a.Report.Time = time.Now()
		}
		if a.Report != nil && all[i].noManifest {
			a.Report.Manifests.Components[0].File = ""
		}
	}
	return in
}

// fates describes a machine in the words of topologytest.Situation.
func (m *machine) fates(hasQuorum bool) (fates []string) {
	add := func(fate string, applies bool) {
		if applies {
			fates = append(fates, fate)
		}
	}

	add("empty", m.data == nil)
	add("anew", m.data != nil && m.data.empty)
	add("damaged", m.data != nil && m.data.damaged)
	add("stopped", m.data != nil && !m.data.damaged && !m.runs)
	add("hangs", m.runs && m.hangs)
	add("leaderless", m.takesPart() && !hasQuorum)
	add("moved away", m.moved != nil)
	add("with a noauto disk", m.hidden != nil)
	add("no kubelet", m.noKubelet)
	add("without a manifest", m.noManifest)
	add("off", m.off)
	return fates
}

// setRevisions writes the revisions of a machine's directories into its report.
func (m *machine) setRevisions(r *topology.Report) {
	if m.moved != nil {
		r.Data.Others[0].Revision = m.moved.revision
		r.Data.Others[0].ClusterID = "c1"
	}
	if m.data == nil || m.data.empty {
		return
	}

	index := uint64(900 - lastWrite + m.data.revision)
	r.Data.Revision = m.data.revision
	r.Data.HighestRevision = m.data.revision
	r.Data.ConsistentIndex = index
	if r.Data.Log != nil {
		r.Data.Log = &topology.Log{LastTerm: 4, LastIndex: index, Commit: index}
	}
	if r.Health.Revision > 0 {
		r.Health.Revision = m.data.revision
	}
}
