package noderestore

import (
	"errors"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/rendezvous"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// machine carries out a plan on this node.
type machine struct {
	*noderun.Machine
	plan *Plan

	meetingPlace func() (address string, files rendezvous.Files, err error) // returns the address where this node's etcd listens for peers, and its certificates

	leasesDropped bool // this process has acted on journal.Release

	helpers map[string]string // values of helper pods in etcd, by key

	publishedURLs map[string]string // client URLs that the other members have published in etcd

	announceTimeout, voteTimeout, turnTimeout time.Duration   // the constants of the same names; shorter in tests
	rollingBack                               map[string]bool // members that have reported that they roll back
	sawCommit                                 bool            // awaitCommit has read the commit, which is permanent
	announced                                 bool            // all reachable nodes know that this one rolls back
	resumedRollback                           bool            // the run was already rolling back when this process began
}

// prepare returns the machine for a run. noderun calls it when a run begins, is resumed or is rolled back.
func prepare(run *journal.Run, o noderun.Options) (*noderun.Machine, error) {
	m, err := open(run, o)
	if err != nil {
		return nil, err
	}
	m.Phases = m.phases()
	return m.Machine, nil
}

// open reads the facts that a run needs from the node. Close the machine.
func open(run *journal.Run, o noderun.Options) (*machine, error) {
	plan, err := Decode(run.Plan())
	if err != nil {
		return nil, err
	}

	if o.Snapshot == nil {
		o.Snapshot = plan.Input()
	}
	shared, err := noderun.Open(run, &plan.Node, o)
	if err != nil {
		return nil, err
	}
	shared.Serve = shared.ServeFor(plan.Decision.Snapshot.Size)
	shared.Committed = "the new data is being served"
	shared.WayBack = new(wayBack(plan, run.Name))

	m := &machine{
		Machine: shared, plan: plan,
		publishedURLs: map[string]string{}, announceTimeout: announceTimeout, voteTimeout: voteTimeout, turnTimeout: turnTimeout, rollingBack: map[string]bool{}, resumedRollback: run.State().GoingBack,
	}
	if m.Part.Mode == noderun.ModeSwap && len(m.Part.Replacements) == 0 {
		m.New = m.Old // etcd's manifest is not changed
	}

	m.meetingPlace = m.peerAddress
	if !m.runsEtcd() {
		m.meetingPlace = m.clientFiles
	}
	return m, nil
}

// log returns the directory of the write-ahead log that etcd uses after the cutover.
func (m *machine) log() string {
	if m.Part.NewWAL == "" {
		return datadir.WALDir(m.Part.DataDir())
	}
	return m.Part.WALDir()
}

func firstOf(list string) string {
	first, _, _ := strings.Cut(list, ",")
	return first
}

// errFound ends a search through the history of a snapshot.
var errFound = errors.New("found")
