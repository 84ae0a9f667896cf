package topology

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// This file has the guards that only need the report of one node. Their hints name what only a person can do.

// putDataBack is the hint for an etcd that would start without its data.
const putDataBack = "put that data back, or do that yourself"

// CheckFix returns why the report of a node forbids a fix, or nil.
func (r *Report) CheckFix(fix decision.Action) error {
	reach := r.ReachOf(fix)
	switch {
	case !r.Root:
		return hint.New(errors.New("it needs root privileges"), "log in as root, or add --ssh-sudo")
	case r.IsManaged():
		return hint.New(fmt.Errorf("%s manages this node", r.Layout.Name), "use the commands of %s", r.Layout.Name)
	case decision.Is[decision.StopEtcd](do(fix)):
		return r.CheckStop()
	case r.startsForced(fix):
		return hint.New(fmt.Errorf("its %w", safety.ErrForced), "remove that flag from %s", r.settings())
	case reach == decision.RepointsEtcd: // its plan checks the data in the new directory
		return r.CheckMounted()
	case r.MayStartEtcd(fix):
		return r.CheckStart()
	case reach == decision.UnblocksEtcd && r.Role.HasEtcd() && !r.Health.Serves:
		return r.CheckMounted()
	}
	return nil
}

// ReachOf returns what a fix may do to the etcd of this node. It resolves the reaches that depend on how the node runs etcd.
func (r *Report) ReachOf(fix decision.Action) decision.Reach {
	switch traits := fix.Traits(); {
	case traits.Etcd == decision.ThroughKubelet && !r.kubeletMayRunEtcd():
		return decision.LeavesEtcd
	case traits.Etcd == decision.EditsEtcd && !r.Etcd.Runner().ByKubelet():
		return decision.UnblocksEtcd
	case traits.Etcd != decision.IfFileIsEtcd:
		return traits.Etcd
	case r.MovesEtcd(traits.Arg):
		return decision.RepairsEtcd
	}
	return decision.LeavesEtcd
}

// kubeletMayRunEtcd reports whether the kubelet may start etcd, or stop an etcd without a manifest. Without the kubelet's
// configuration, it is not known where it finds manifests.
func (r *Report) kubeletMayRunEtcd() bool {
	hasManifest := r.Etcd.Error == "" || len(r.Manifests.Stray) > 0 || r.Kubelet.ConfigError != ""
	runs := r.Data.InUse || r.Health.Serves
	return r.Role.HasEtcd() && r.Etcd.Runner().ByKubelet() && (hasManifest || runs)
}

// MayStartEtcd reports whether a fix may start or restart the node's etcd, also through its kubelet or its runtime.
func (r *Report) MayStartEtcd(fix decision.Action) bool {
	reach := r.ReachOf(fix)
	return reach == decision.ThroughKubelet || reach == decision.StartsEtcd || r.RestartsEtcd(fix)
}

// RestartsEtcd reports whether a fix ends the node's etcd, if that runs, and starts another one.
func (r *Report) RestartsEtcd(fix decision.Action) bool {
	switch r.ReachOf(fix) {
	case decision.RestartsEtcd, decision.RepairsEtcd, decision.EditsEtcd, decision.RepointsEtcd:
		return true
	}
	return false
}

// startsForced reports whether a fix may start etcd with --force-new-cluster. That removes the other members, and can discard
// the last writes. The files of an only member may still be repaired, because it has crashed with the flag already.
func (r *Report) startsForced(fix decision.Action) bool {
	reach := r.ReachOf(fix)
	if !r.Etcd.ForceNewCluster || !r.MayStartEtcd(fix) || reach == decision.EditsEtcd {
		return false
	}
	repairs := reach == decision.RepairsEtcd || reach == decision.RepointsEtcd
	return len(r.Data.Members) > 1 || !repairs
}

// CheckStart returns why the node's etcd must not be started or restarted without the user, or nil. An etcd without its data
// begins an empty cluster or votes without its writes, and each start can overwrite what a repair needs.
func (r *Report) CheckStart() error {
	d := &r.Data
	if err := cmp.Or(r.CheckStop(), r.CheckMounted()); err != nil {
		return err
	}

	switch {
	case r.misplacement() != "":
		return hint.New(errors.New("etcd's settings do not name the directory with its current data"), "correct that path in %s", r.settings())
	case d.Missing, d.NoLog, d.ConsistentIndex == 0 && !d.InUse, r.blank(), r.anew() && d.InUse:
		return hint.New(fmt.Errorf("etcd would start without its data, which is not in %s", d.Path), putDataBack)
	case d.ShortLog, !d.InUse && (d.DatabaseError != "" || d.Error != ""):
		return hint.New(fmt.Errorf("the data in %s is damaged or unreadable", d.Path), "copy that directory, and do that yourself")
	}
	return nil
}

// CheckStop returns an error if the node's etcd runs on files that are gone, even without a leader. It may have the only copy.
func (r *Report) CheckStop() error {
	d := &r.Data
	runs := d.InUse || r.etcd().IsKnown()
	usesOtherFiles := !d.InUse && !r.emptied()
	lacksFiles := d.Missing || d.NoLog || usesOtherFiles
	if runs && lacksFiles {
		err := fmt.Errorf("etcd runs on files that are not in %s, so a stop or a restart can lose its data", d.Path)
		return hint.New(err, "save a snapshot, and move these files back")
	}
	return nil
}

// CheckEventsStart returns an error if a start of the kubelet or its runtime would start the etcd for events without its data.
func (r *Report) CheckEventsStart() error {
	e := r.Events
	if e == nil || e.Unit != "" || e.HasData || r.whyNoPods() == 0 || r.program(e.Name).isRunning() {
		return nil
	}
	err := errors.New("the kubelet would start the etcd for events without its data")
	return hint.New(err, "start the kubelet yourself; if that etcd has other members, first move its manifest out of %s", hint.Path(r.Manifests.Path))
}
