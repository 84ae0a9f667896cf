package noderun

import (
	"cmp"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/barrier"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
)

// PathSign returns the sign that another program relies on the path of etcd's data, or "".
func PathSign(facts *node.Facts) string { return cmp.Or(rewriter(facts), foreignSign(facts)) }

// foreignSign returns the sign that another program keeps files in the data directory, or "".
func foreignSign(facts *node.Facts) string {
	if facts.Etcd.Err != nil || facts.Etcd.StorageErr != nil {
		return ""
	}
	data := barrier.Path{Dir: facts.Etcd.Storage.Data.HostPath()}
	names, _ := barrier.Read(facts.Runs.Runs).Foreign(data) // a directory that cannot be read shows no sign
	if len(names) == 0 || !data.Movable() {
		return ""
	}
	return "another program may rely on the path " + data.Dir + ", which also contains " + notation.Some(names, 3)
}

// FindForeign sets Foreign for the directories of the part. id is the ID of the plan. It leaves out directories that
// cannot be read, because a damaged disk may be the reason for the run.
func (p *Part) FindForeign(facts *node.Facts, id string) {
	p.Foreign = nil
	add := func(m barrier.Move) {
		if len(m.Names) > 0 {
			p.Foreign = append(p.Foreign, m)
		}
	}

	history := barrier.Read(facts.Runs.Runs)
	history.AddRun(id, barrier.Dirs{
		Mode: string(p.Mode), OldDataDir: p.OldData, NewDataDir: p.NewData, OldWALDir: p.OldWAL, NewWALDir: p.NewWAL,
	})
	for _, earlier := range history.Earlier {
		stale, _ := history.Stale(earlier)
		add(stale)
	}

	// These files move together with the old data or log.
	data := barrier.Path{Dir: p.OldData, Run: id}
	names, _ := history.Foreign(data)
	names = slices.DeleteFunc(names, func(name string) bool { return !barrier.InMember(name) })
	if p.Mode == ModeSwap {
		add(barrier.Move{From: p.OldData, Names: names, To: p.NewData})
		names, _ = history.Foreign(barrier.Path{Dir: p.OldWAL, Log: true})
		add(barrier.Move{From: p.OldWAL, Names: names, To: p.NewWAL})
	} else if data.Movable() {
		add(barrier.Move{From: p.OldData, Names: names, To: data.Aside()})
	}
}
