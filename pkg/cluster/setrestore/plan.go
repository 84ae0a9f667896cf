package setrestore

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/statefulset"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// Kinds of plans.
const (
	KindRestore = "StatefulSetPlan"
	KindRejoin  = statefulset.KindRejoin
)

// Plan is everything that a restore of a StatefulSet will do. All members do the same, so their parts are empty.
type Plan struct {
	clusterrestore.Plan
	StatefulSet statefulset.Facts `json:"statefulSet"`

	// The state to which a rollback returns.
	ScaledUp bool `json:"scaledUp"`
	Served   bool `json:"served"` // a quorum served
}

// Decode reads a plan. It returns an error for unknown fields, because a later version may rely on them.
func Decode(text []byte) (*Plan, error) {
	var p Plan
	if kind := kindOf(text); kind != KindRestore {
		return &p, hint.New(fmt.Errorf("%w: its kind is %q, not %s", clusterrestore.ErrPlan, kind, KindRestore), "make a new plan with --statefulset")
	}
	if err := decode(text, &p); err != nil {
		return &p, err
	}
	own, err := p.forMember().Encode()
	if err == nil {
		_, err = noderestore.Decode(own)
	}
	return &p, err
}

func decode(text []byte, into any) error {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(into); err != nil {
		return fmt.Errorf("%w: %w", clusterrestore.ErrPlan, err)
	}
	return nil
}

func kindOf(plan []byte) string {
	var head struct{ Kind string }
	_ = json.Unmarshal(plan, &head) // another text has no kind
	return head.Kind
}

func (p *Plan) forMember() *noderestore.Plan { return noderestore.NewPlan(p.Decision, p.Created) }

// Restore is a plan with the connections to the members.
type Restore struct {
	*Plan
	Runs    string // directory on each claim with the files of the runs; set by Check
	Checked bool   // Check has run the checks

	fleet *fleet.Fleet
}

// NewRestore surveys the members, and makes the plan or checks the stored one. It changes nothing. The source must be open.
func NewRestore(ctx context.Context, f *fleet.Fleet, r clusterrestore.Request) (_ *Restore, err error) {
	if err := unknownCommand(ctx, f); err != nil {
		return nil, err
	}
	if err := r.Survey(ctx, f); err != nil {
		return nil, err
	}
	r.Now = time.Now()
	if r.Nodes, err = newMembers(f, r.Plane, r.Source.File); err != nil {
		return nil, err
	}

	var base *clusterrestore.Plan
	if r.Stored != nil {
		base, err = storedPlan(f.Set, r)
	} else {
		base, err = newPlan(ctx, f.Set, r)
	}
	if err != nil {
		return nil, err
	}

	v := r.Plane.Verdict
	plan := &Plan{Plan: *base, StatefulSet: f.Set.Facts(), ScaledUp: f.Set.Replicas() > 0, Served: v.Serving >= max(v.Quorum, 1)}
	return &Restore{Plan: plan, fleet: f}, nil
}

// storedPlan returns the plan from a file, if it still fits.
func storedPlan(set *statefulset.Set, r clusterrestore.Request) (*clusterrestore.Plan, error) {
	p, _ := Decode(r.Text) // r.Stored is a part of it
	was := p.StatefulSet
	now := set.Facts()
	if was.Target != now.Target || was.Template != now.Template {
		return nil, hint.New(fmt.Errorf("%w: the plan is for another pod template, that of %s", statefulset.ErrChanged, was.Target), "make a new plan")
	}
	p.Request = r
	return &p.Plan, p.CheckUnchanged(r)
}

func newPlan(ctx context.Context, set *statefulset.Set, r clusterrestore.Request) (*clusterrestore.Plan, error) {
	p, err := clusterrestore.Make(ctx, r)
	if err != nil {
		return nil, err
	}
	p.Kind = KindRestore
	p.Estimates.SpaceBytes -= p.Decision.Snapshot.Size // the snapshot is not sent to the claim
	p.Estimates.DowntimeSeconds += set.ReadyDelay().Seconds()
	return p, nil
}

// newMembers returns the reports of all pods, by the names of their members. Each pod becomes a member, whatever it is now.
func newMembers(f *fleet.Fleet, plane *topology.ControlPlane, file *snapshot.File) (map[string]topology.Report, error) {
	facts, err := file.Facts()
	if err != nil {
		return nil, err
	}
	reports, err := reportsOf(f, plane)
	if err != nil {
		return nil, err
	}

	running := ""
	for _, report := range reports {
		running = cmp.Or(running, report.Health.Version)
	}

	members := map[string]topology.Report{}
	for _, report := range reports {
		if _, twice := members[report.Etcd.Name]; twice {
			return nil, hint.New(fmt.Errorf("%w: several pods have the member name %q", statefulset.ErrLayout, report.Etcd.Name), "give etcd the name of its pod: --name=$(POD_NAME)")
		}

		report.Etcd.Version = cmp.Or(report.Health.Version, running, report.Etcd.Version, facts.ClusterVersion) // a tag may be "latest"
		if report.Etcd.Version == "" || strings.HasPrefix(report.Etcd.Version, "3.0.") {                        // a cluster has 3.0 in its first seconds
			return nil, hint.New(fmt.Errorf("%w: the version of etcd is not known: no member answers, and neither the snapshot nor the image %s shows it",
				statefulset.ErrLayout, report.Etcd.Image), "give the StatefulSet the same image with its version in the tag")
		}

		member := *report
		member.Restored = f.Set.Record.Restored()
		members[report.Etcd.Name] = member
	}
	return members, nil
}

// reportsOf returns the reports of all pods, or an error if one is missing.
func reportsOf(f *fleet.Fleet, plane *topology.ControlPlane) (reports []*topology.Report, err error) {
	for _, pod := range f.Set.Names() {
		at := slices.IndexFunc(plane.Nodes, func(n topology.Node) bool { return n.Host == pod })
		if n := plane.Nodes[at]; n.Report == nil {
			return nil, hint.New(fmt.Errorf("%w: %s cannot be inspected, so its etcd may run: %w", clusterrestore.ErrNodes, pod, errors.New(n.Error)),
				"fix that first; only if its node or its disk is lost permanently, replace its PVC, as in the runbook: %s", hint.Help("statefulset"))
		}
		reports = append(reports, plane.Nodes[at].Report)
	}
	return reports, nil
}
