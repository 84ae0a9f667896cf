package setrestore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/statefulset"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Check runs the preflight checks, and stores their results in the plan.
func (p *Restore) Check(ctx context.Context) error {
	f := p.fleet
	facts, err := p.Request.Source.File.Facts()
	if err != nil {
		return err
	}
	rootHash, err := p.Request.Source.File.RootPassword()
	if err != nil {
		return err
	}

	volumes, errs := nodeapi.All(ctx, f.All, func(c nodeapi.Client, ctx context.Context) (nodeapi.Volume, error) { return c.Volume(ctx, rootHash) })
	if err := errors.Join(errs...); err != nil {
		return err
	}
	p.Runs = volumes[0].Runs

	var space []error
	for i, v := range volumes {
		space = append(space, p.lacksSpace(f.All[i].Name(), v))
	}

	reports, _ := reportsOf(f, p.Request.Plane) // the plan was made from them
	nearQuota, overQuota := safety.FitsQuota(p.Decision.Snapshot.Size, reports[0].Etcd.Quota, flagPlace)
	quota := statefulset.Check("Quota", false, overQuota)
	if nearQuota != nil {
		quota = statefulset.Warning("Quota", nearQuota)
	}

	mayAbandon := f.Set.Record.Unfinished() && f.Set.Record.Journal.State().Committed
	checks := slices.Concat(f.Set.Checks(true), volumeChecks(f.Set, volumes[0]), []preflight.Check{
		statefulset.Check("NoRunInProgress", !mayAbandon, unfinished(f, mayAbandon && p.Request.Abandon)),
		statefulset.Check("Members", true, p.checkMembers(ctx, f.Set)),
		statefulset.Check("OldMembers", false, preflight.OldMembersKnown(len(p.Decision.EarlierMembers()) > 0)),
		statefulset.Check("DiskSpace", false, space...),
		quota,
		p.flagsCheck(),
		p.versionCheck(reports),
		statefulset.Check("EtcdCertificates", false, badCertificate(reports...)),
		statefulset.Check("RootPassword", false, otherPassword(facts, volumes[0])),
		statefulset.Check("SnapshotOrigin", false, p.otherOrigin(facts)),
	})

	report, err := preflight.Evaluate(ctx, checks, p.Request.Ignore)
	p.Checks = map[string]*preflight.Report{}
	p.Checked = report != nil
	for _, name := range p.Names() {
		p.Checks[name] = report
	}
	return err
}

// checkMembers lets each member compare its name and peer URLs in the plan with its own. It returns the first error.
func (p *Plan) checkMembers(ctx context.Context, set *statefulset.Set) error {
	r := nodeapi.VolumeRequest{Action: nodeapi.CheckPlan, Run: p.ID(), Plan: *p.forMember()}
	errs := set.Each(ctx, func(ctx context.Context, w *statefulset.WorkPod) error { return send(ctx, w, r) })
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// volumeChecks returns the checks of the settings that only a work pod sees. They are the same in all pods.
func volumeChecks(set *statefulset.Set, v nodeapi.Volume) []preflight.Check {
	var elsewhere, unstable, recovers error
	if len(v.NotOnClaim) > 0 {
		elsewhere = hint.New(fmt.Errorf("the data in %s is not on a PVC of its own, but in an emptyDir, a hostPath or the container, so it may be lost when the pod stops",
			strings.Join(v.NotOnClaim, " and ")), "save a snapshot, create the StatefulSet again with volumeClaimTemplates, and restore the snapshot there")
	}
	if !v.StableAddress {
		unstable = hint.New(errors.New("the peer URL contains the address of the pod, which changes at its next start"),
			"advertise the pod's name in the headless Service instead")
	}
	if v.Recovers != "" {
		recovers = hint.New(fmt.Errorf("%s turns on Bitnami's automatic recovery, which deletes the data of a pod that starts without a quorum", v.Recovers),
			"save a snapshot, and then turn it off: disasterRecovery.enabled=false in the chart of %s; if a file turns it on, delete that file", set.Name)
	}
	return []preflight.Check{
		statefulset.Check("DataOnClaim", true, elsewhere),
		statefulset.Check("PeerURL", true, unstable),
		statefulset.Check("AutomaticRecovery", true, recovers),
	}
}

// unfinished returns an error if the last run has not ended, unless it is given up.
func unfinished(f *fleet.Fleet, abandon bool) error {
	r := f.Set.Record
	if !r.Unfinished() || abandon {
		return nil
	}

	err := fmt.Errorf("%w: %s", journal.ErrUnfinished, r.Run)
	state := r.Journal.State()
	switch {
	case state.Committed:
		return hint.New(err, "finish it: %s", hint.Plugin("resume").For(f))
	case state.GoingBack:
		return hint.New(err, "finish its rollback: %s", hint.Plugin("rollback").For(f))
	}
	return hint.New(err, "finish it: %s; or roll it back: %s", hint.Plugin("resume").For(f), hint.Plugin("rollback").For(f))
}

// flagPlace names the object that contains the flags and the image of etcd, for hints.
const flagPlace = "the StatefulSet"

func makeRoom(f *fleet.Fleet) string {
	return "expand the PVC, or remove the old data of earlier restores: " + hint.Plugin("prune").For(f)
}

func (p *Restore) lacksSpace(pod string, v nodeapi.Volume) error {
	need := p.Decision.Snapshot.Size + safety.LogSpace + safety.GrowthSpace
	if v.Free == nil || *v.Free >= need {
		return nil
	}
	return hint.New(fmt.Errorf("the PVC of %s has %d MiB free, and the new data needs %d MiB next to the old data", pod, *v.Free>>20, need>>20),
		"%s", makeRoom(p.fleet))
}

// flagsCheck checks that no flag would split the new cluster.
func (p *Restore) flagsCheck() preflight.Check {
	if len(p.Nodes) == 1 {
		return statefulset.Warning("EtcdFlags", p.Request.Plane.CheckNotForced())
	}
	return statefulset.Check("EtcdFlags", false, p.Request.Plane.CheckNotForced())
}

// versionCheck checks the etcd that will start. Members that run may have an earlier image.
func (p *Restore) versionCheck(reports []*topology.Report) preflight.Check {
	version := p.fleet.Set.Version()
	for _, r := range reports {
		version = cmp.Or(version, r.Health.Version)
	}
	if v, err := semver.NewVersion(version); err == nil {
		return statefulset.Check("EtcdVersion", false, safety.SuitsRestore(v, flagPlace))
	}
	return statefulset.Check("EtcdVersion", false, safety.MinorKeepsRevision(p.Decision.TargetVersion, flagPlace)) // the commit comes before etcd starts
}

// badCertificate returns an error if a member has a certificate that is not valid.
func badCertificate(reports ...*topology.Report) error {
	for _, r := range reports {
		if at := slices.IndexFunc(r.Certificates, func(c topology.Certificate) bool { return c.State == "bad" }); at >= 0 {
			return hint.New(fmt.Errorf("%s: %s", r.Hostname, r.Certificates[at].Error), "put a new certificate into its Secret")
		}
	}
	return nil
}

// otherPassword returns an error if the password of the pods does not fit the snapshot, as after a new installation.
func otherPassword(facts snapshot.Facts, v nodeapi.Volume) error {
	enabled := facts.Auth.Enabled && !facts.Auth.Lock
	switch {
	case !v.HasPassword:
		return nil
	case !enabled:
		return hint.New(errors.New("the pods have a root password, but authentication is disabled in the snapshot, so every client would have all rights"),
			"be prepared to run etcdctl user add root, and etcdctl auth enable, after the restore")
	case !v.PasswordFits:
		return hint.New(errors.New("the root password of the pods differs from the one in the snapshot, so their scripts and clients could not log in"),
			"put the password from the time of the snapshot into the Secret of the pods")
	}
	return nil
}

func (p *Restore) otherOrigin(facts snapshot.Facts) error {
	cluster, err := p.Decision.Cluster()
	if err != nil {
		return err
	}
	if len(facts.Members) == 0 {
		return nil
	}

	for _, m := range facts.Members {
		if slices.ContainsFunc(p.Request.Plane.Nodes, func(n topology.Node) bool { return n.Member != nil && schema.SharesURL(m.PeerURLs, n.Member.PeerURLs) }) {
			return nil
		}
		for _, planned := range cluster.Members {
			if schema.SharesURL(m.PeerURLs, planned.PeerURLs) {
				return nil
			}
		}
	}

	return hint.New(fmt.Errorf("the snapshot is from members at other addresses, such as %s", strings.Join(facts.Members[0].PeerURLs, ",")),
		"use a snapshot of %s, unless you want to copy the data of another etcd into it", p.StatefulSet.Target)
}

// unknownCommand refuses a change if the command of the container is not understood. No other check can rely on its settings.
func unknownCommand(ctx context.Context, f *fleet.Fleet) error {
	if f.Set.OwnCommand() == "" {
		return nil
	}

	v, err := nodeapi.On(f.All[0]).Volume(ctx, "")
	if err != nil {
		return err
	}
	if !v.Unknown {
		return nil
	}
	return hint.New(fmt.Errorf("%w: the entrypoint %s does not just start etcd, so it may delete restored data", statefulset.ErrLayout, f.Set.OwnCommand()),
		"let its command be etcd itself, or a shell that only executes etcd; before that change, keep the data: %s", hint.Plugin("save"))
}
