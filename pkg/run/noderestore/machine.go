package noderestore

import (
	"errors"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/run/rendezvous"
	"github.com/etcd-restore/etcd-restore/pkg/run/settings"
	"github.com/etcd-restore/etcd-restore/pkg/run/workflow"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// Options control how a plan is carried out. They are not stored in the plan, so a resumed run can have
// different ones.
type Options struct {
	// Kubeconfigs are files with credentials for this node's API server. The first one that the server
	// accepts is used. Default: kubeadm's files for administrators.
	Kubeconfigs []string `setting:"kubeconfigs"`

	Grace      time.Duration     `setting:"grace-period"`      // from SIGTERM to SIGKILL, for each container
	Timeout    time.Duration     `setting:"timeout"`           // how long to wait for etcd, and for the API server
	Meet       time.Duration     `setting:"meet-timeout"`      // how long to wait until the other nodes have stopped, too
	Straggler  time.Duration     `setting:"straggler-timeout"` // how long to wait for the last members after the new cluster has a quorum
	NoRollback bool              `setting:"no-rollback"`       // do not roll back a run that fails
	More       settings.Settings // settings without a field of their own here, such as More.Sync
	RolledBack []string          // other members that have rolled back or are destroyed, as the user asserts
	Progress   Progress
	FS         durable.FS
}

// work returns the options for the machine.
func (o Options) work() noderun.Options {
	return settings.With(noderun.Options{Progress: o.Progress, FS: o.FS}, o)
}

// Progress receives the steps of a run and the progress of the restore. It must not be nil.
type Progress interface {
	workflow.Progress
	restore.Progress
}

// machine carries out a plan on this node.
type machine struct {
	*noderun.Machine
	options Options
	plan    *Plan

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
func (o Options) prepare(run *journal.Run, work noderun.Options) (*noderun.Machine, error) {
	m, err := open(run, o, work)
	if err != nil {
		return nil, err
	}
	m.Phases = m.phases()
	return m.Machine, nil
}

// open reads the facts that a run needs from the node. Close the machine.
func open(run *journal.Run, o Options, work noderun.Options) (*machine, error) {
	plan, err := Decode(run.Plan())
	if err != nil {
		return nil, err
	}

	shared, err := noderun.Open(run, &plan.Node, work)
	if err != nil {
		return nil, err
	}
	shared.Timeout = shared.TimeoutFor(plan.Decision.Snapshot.Size)
	shared.Committed = "the new data is being served"
	shared.WayBack = new(wayBack(plan, run.Name))

	m := &machine{
		Machine: shared, options: o, plan: plan,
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

// data returns the data directory that etcd uses after the cutover.
func (m *machine) data() string {
	if m.Part.Mode == noderun.ModeSwap {
		return m.Part.OldData
	}
	return m.Part.NewData
}

// log returns the directory of the write-ahead log that etcd uses after the cutover.
func (m *machine) log() string {
	switch {
	case m.Part.NewWAL == "":
		return datadir.WALDir(m.data())
	case m.Part.Mode == noderun.ModeSwap:
		return m.Part.OldWAL
	}
	return m.Part.NewWAL
}

func firstOf(list string) string {
	first, _, _ := strings.Cut(list, ",")
	return first
}

// errFound ends a search through the history of a snapshot.
var errFound = errors.New("found")
