package topology

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// Unmounted is a file system that belongs on a directory of the node and is not mounted there.
type Unmounted struct {
	Path    string `json:"path"`
	Source  string `json:"source,omitempty"`  // device, network path or directory
	From    string `json:"from"`              // where it is configured: a file, a systemd unit, zfs, or a symbolic link to the path
	Command string `json:"command,omitempty"` // mounts it
	Manual  bool   `json:"manual,omitempty"`  // it is not mounted at boot
	Unknown string `json:"unknown,omitempty"` // why it is not known whether it is mounted
}

// String describes the problem.
func (m Unmounted) String() string {
	return disk.Mount{Path: m.Path, From: m.From, Command: m.Command, Unknown: m.Unknown}.String()
}

// hidden reports whether the data of the node's member may be on a file system that is not mounted. An
// etcd that was started since then has found an empty directory or older files, so the current files
// show nothing about the cluster.
func (r *Report) hidden() bool {
	switch {
	case r == nil || len(r.Unmounted) == 0:
		return false
	case r.Health.Serves:
		return r.emptied()
	}
	lacksData := r.Role.HasEtcd() && r.Data.ConsistentIndex == 0
	return lacksData || slices.ContainsFunc(r.Unmounted, Unmounted.isKnown)
}

func (m Unmounted) isKnown() bool { return m.Unknown == "" }

// CheckMounted returns an error if a disk of the control plane is not mounted, or if etcd's disk may not be. The files below a
// mount point can be an intact but older copy, so their content does not count.
func (r *Report) CheckMounted() error {
	mayLackDisk := len(r.Unmounted) > 0 && !r.Data.MountPoint
	if r.hidden() || mayLackDisk || slices.ContainsFunc(r.Unmounted, Unmounted.isKnown) {
		return hint.New(errors.New(r.unmountedClause()), "mount that disk, or remove it from the configuration that mounts it")
	}
	return nil
}

// mountFirst applies if file systems have to be mounted before the state of the data can be
// determined. No file may be written below their mount points.
func (c *ControlPlane) mountFirst() *decision.Decision {
	nodes := c.where(func(n *Node) bool { return n.State == NotMounted && !n.Excluded })
	if len(nodes) == 0 {
		return nil
	}

	var a advice
	for _, n := range nodes {
		a.Append(forNode(n.Name, n.Report.mount()...))
	}
	a.Add(lookAgain())
	a.Say(onEach(nodes, (*Report).unmountedClause)...)
	a.Say(mountIt)
	return a.In(c.stateUnmounted(nodes))
}

// stateUnmounted returns the state of the control plane while file systems are missing on these nodes.
func (c *ControlPlane) stateUnmounted(nodes []*Node) string {
	var emptied, known, mayServe bool
	for _, n := range nodes {
		emptied = emptied || n.Report.Health.Emptied
		mayServe = mayServe || n.Report.runsUnasked()
		known = known || slices.ContainsFunc(n.Report.Unmounted, Unmounted.isKnown)
	}
	otherClusterServes := c.ClusterID != "" && slices.ContainsFunc(c.sides(), func(side []*Node) bool { return side[0].Report.Data.ClusterID != c.ClusterID })

	switch {
	case !c.knowsLast(), len(c.unreadRuns()) > 0 && c.severalClusters(), !known && !c.quorate():
		return StateUnknown
	case otherClusterServes, c.quorate() && emptied:
		return StateSplit
	case c.quorate():
		return StateDegraded
	case mayServe, len(c.mayServe(false)) > 0, len(c.closed()) > 0:
		return StateUnknown
	}
	return StateDown
}

const mountIt = " The current data may be on that disk: mount it, and start etcd again. If the disk is gone permanently, remove it from the configuration that mounts it, and check the status again."

func (r *Report) unmountedClause() string {
	var all []string
	for _, m := range r.Unmounted {
		all = append(all, m.String())
	}
	return notation.List(all)
}

// mount returns the steps that mount the missing file systems and restart the control plane. Running
// containers keep the directory with which they were started, and API servers have cached answers of an
// etcd without data.
func (r *Report) mount() (steps []step) {
	for _, m := range r.Unmounted {
		if m.Unknown != "" {
			return commands("findmnt --fstab; findmnt -T " + hint.Path(r.Data.Path)) // these commands only show the configuration
		}
		if m.Command == "" {
			steps = append(steps, task("mount the file system for "+m.Path+" on "+r.Hostname+", then"))
			continue
		}
		steps = append(steps, do(decision.Shell{Command: m.Command}))
	}

	if restart := r.Etcd.Runner().Command(nodesetup.Restart); restart != "" {
		return append(steps, do(decision.Shell{Command: restart}))
	}
	return append(steps, commands(r.restartContainers(Components()...), restartKubelet)...)
}

// mounted returns the advice for a node with file systems that are not mounted.
func (j nodeJudge) mounted() (Advice, bool) {
	if !j.hidden() {
		return Advice{}, false
	}
	if !j.Role.HasEtcd() {
		return advise(StateUnknown, j.unmountedClause()+". Mount it, and check the status again.", append(j.mount(), lookAgain())...)
	}
	state := StateDown
	if j.runsUnasked() {
		state = StateUnknown
	}
	return advise(state, j.unmountedClause()+"."+mountIt, j.mount()...)
}

// runsUnasked reports whether an etcd has locked the data, and it is not known whether it serves.
func (r *Report) runsUnasked() bool { return r.Data.InUse && !r.etcd().IsKnown() }

// overlaid returns a problem if etcd serves from a directory on which another disk should or may have to be mounted.
// That disk may have newer data, and mounting it hides the data that etcd serves.
func (r *Report) overlaid() []problem {
	i := slices.IndexFunc(r.Unmounted, func(m Unmounted) bool { return m.Command != "" && m.isKnown() })
	switch {
	case r.hidden(), !r.Health.Serves, r.CheckMounted() == nil:
		return nil
	case i < 0:
		return onNode(r.unmountedClause(), showDisks)
	}
	m := r.Unmounted[i]
	const text = "%s. The files in use may be older than those on that disk, and mounting it would hide them: compare both, or remove a disk that is gone from %s"
	return onNode(fmt.Sprintf(text, m, m.From), showDisks)
}

const showDisks = "lsblk -f; findmnt --fstab"
