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

// Restore is a plan with the state from which it was made.
type Restore struct {
	*Plan
	Plane   *topology.ControlPlane
	Runs    string // directory on each claim with the files of the runs; set by Check
	Checked bool   // Check has run the checks

	fleet   *fleet.Fleet
	file    *snapshot.File
	request clusterrestore.Choices
}

// NewRestore surveys the members, and makes the plan or checks the stored one. It changes nothing.
func NewRestore(ctx context.Context, f *fleet.Fleet, file *snapshot.File, r clusterrestore.Choices) (*Restore, error) {
	if err := unknownCommand(ctx, f); err != nil {
		return nil, err
	}

	plane, err := r.Survey(ctx, f)
	if err != nil {
		return nil, err
	}

	p := &Restore{file: file, Plane: plane, fleet: f, request: r}
	in, err := p.input()
	if err != nil {
		return nil, err
	}

	if r.Stored != nil {
		p.Plan, _ = Decode(r.Text) // r.Stored is a part of it
		was := p.StatefulSet
		now := f.Set.Facts()
		if was.Target != now.Target || was.Template != now.Template {
			return nil, hint.New(fmt.Errorf("%w: the plan is for another pod template, that of %s", statefulset.ErrChanged, was.Target), "make a new plan")
		}
		p.takeState()
		return p, r.Stored.CheckUnchanged(in)
	}

	made, err := clusterrestore.Make(ctx, in)
	if err != nil {
		return nil, err
	}

	made.Kind = KindRestore
	made.Decision.RollbackOf = r.RollbackOf
	made.Estimates.SpaceBytes -= made.Decision.Snapshot.Size // the snapshot is not sent to the claim
	made.Estimates.DowntimeSeconds += f.Set.ReadyDelay().Seconds()
	p.Plan = &Plan{Plan: *made}
	p.takeState()
	return p, nil
}

func (p *Restore) takeState() {
	set := p.fleet.Set
	v := p.Plane.Verdict
	p.StatefulSet = set.Facts()
	p.ScaledUp = set.Replicas() > 0
	p.Served = v.Serving >= max(v.Quorum, 1)
}

// input returns the reports of all pods. Each pod becomes a member, whatever it is now.
func (p *Restore) input() (clusterrestore.Request, error) {
	r := p.request
	in := clusterrestore.Request{File: p.file, SkipHashCheck: r.SkipHashCheck, Destroyed: r.Destroyed, Nodes: map[string]topology.Report{}, Now: time.Now()}
	facts, err := p.file.Facts()
	if err != nil {
		return in, err
	}
	reports, err := reportsOf(p.fleet, p.Plane)
	if err != nil {
		return in, err
	}

	running := ""
	for _, report := range reports {
		running = cmp.Or(running, report.Health.Version)
	}

	for _, report := range reports {
		if _, twice := in.Nodes[report.Etcd.Name]; twice {
			return in, hint.New(fmt.Errorf("%w: several pods have the member name %q", statefulset.ErrLayout, report.Etcd.Name), "give etcd the name of its pod: --name=$(POD_NAME)")
		}

		report.Etcd.Version = cmp.Or(report.Health.Version, running, report.Etcd.Version, facts.ClusterVersion) // a tag may be "latest"
		if report.Etcd.Version == "" || strings.HasPrefix(report.Etcd.Version, "3.0.") {                        // a cluster has 3.0 in its first seconds
			return in, hint.New(fmt.Errorf("%w: the version of etcd is not known: no member answers, and neither the snapshot nor the image %s shows it",
				statefulset.ErrLayout, report.Etcd.Image), "give the StatefulSet the same image with its version in the tag")
		}

		member := *report
		member.Restored = p.fleet.Set.Record.Restored()
		in.Nodes[report.Etcd.Name] = member
	}
	return in, nil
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
