package noderestore

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/downgrade"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// A restore can exchange the manifests together with the data: for those from before an upgrade, or for those that such
// a restore has replaced. The new manifests are written while the old cluster still runs, next to the disabled ones.
// They take effect with the data: etcd's before the commit point, and the others after it.

// replacer determines the replacements for the manifests of this node.
type replacer struct {
	decision *Decision
	part     *noderun.Part
	current  func(component string) (staticpod.File, error)
	past     *downgrade.Past // nil: it is read from the snapshot
	snapshot *snapshot.Input
	runs     string // directory of the runs
	setup    *nodesetup.Setup
}

// planReplacements adds the replacements to the plan. If the plan already had some, they must be the same.
func (p *Plan) planReplacements(ctx context.Context, facts *node.Facts, in *snapshot.Input, planned []noderun.Replacement) (err error) {
	r := replacer{decision: &p.Decision, part: &p.Node, past: p.Past, snapshot: in, runs: facts.Runs.Path, setup: facts.Setup}
	r.current = func(component string) (staticpod.File, error) {
		file, _, err := facts.Component(component)
		return file, err
	}

	p.Past = nil
	if p.Node.Replacements, err = r.find(ctx); err != nil {
		return err
	}
	if len(planned) == 0 {
		return nil
	}
	return sameReplacements(planned, p.Node.Replacements)
}

// stageReplacements writes the manifests that the plan describes.
func (m *machine) stageReplacements(ctx context.Context) error {
	r := replacer{decision: &m.plan.Decision, part: m.Part, snapshot: m.Snapshot, runs: filepath.Dir(m.Run.Dir()), setup: kubeadm.Node{}.Setup()}
	r.current = func(component string) (staticpod.File, error) { return m.Part.Manifest(m.Run, component) }
	found, err := r.find(ctx)
	if err != nil {
		return err
	}
	if err := sameReplacements(m.Part.Replacements, found); err != nil {
		return err
	}
	return m.WriteReplacements(found)
}

func sameReplacements(planned, found []noderun.Replacement) error {
	if slices.EqualFunc(planned, found, func(a, b noderun.Replacement) bool { return a.Component == b.Component && a.SHA256 == b.SHA256 }) {
		return nil
	}
	return hint.New(fmt.Errorf("%w: it would get other manifests than planned", noderun.ErrChanged), "make a new plan")
}

// find returns the replacements. An etcd on a host of its own or in a systemd unit has none, because kubeadm does not
// upgrade it.
func (r replacer) find(ctx context.Context) (all []noderun.Replacement, err error) {
	if !r.decision.Replaces() || !r.part.Runs(nodesetup.APIServerComponent) {
		return nil, nil
	}

	n, err := r.node()
	if err != nil {
		return nil, err
	}

	var found []downgrade.Manifest
	if r.decision.ManifestsOf != "" {
		found, err = r.replacedBy(n, r.decision.ManifestsOf)
	} else {
		found, err = r.beforeUpgrade(ctx, n)
	}

	for _, m := range found {
		all = append(all, describe(m, n.Current[m.Component]))
	}
	return all, err
}

// node returns the static pods of the node, and the directories that etcd uses after the cutover.
func (r replacer) node() (downgrade.Node, error) {
	n := downgrade.Node{Name: r.part.Member, Dir: filepath.Dir(r.part.Folder), Current: map[string]*staticpod.Manifest{}, Data: r.part.NewData, WAL: r.part.NewWAL}
	setup := r.setup.OrDefault()
	n.Programs = setup.Programs
	if root, found := strings.CutSuffix(r.part.Folder, setup.Manifests); found { // kubeadm's directory does not follow staticPodPath
		n.Dir = root + nodesetup.KubernetesDir
	}

	if r.part.Mode == noderun.ModeSwap {
		n.Data = r.part.OldData
		n.WAL = r.part.OldWAL
	}

	for _, pod := range r.part.Pods() {
		switch {
		case pod.Name != "":
			file, err := r.current(pod.Component)
			if err != nil {
				return n, err
			}
			n.Current[pod.Component] = file.Manifest
		case pod.Component != controlplane.Etcd:
			return n, hint.New(fmt.Errorf("%w: %s runs %s, and only static pods can be exchanged", downgrade.ErrRefused, pod.File, pod.Component),
				"install the old programs yourself, and restore without --downgrade")
		}
	}
	return n, nil
}

// beforeUpgrade returns the manifests for the version of the snapshot.
func (r replacer) beforeUpgrade(ctx context.Context, n downgrade.Node) ([]downgrade.Manifest, error) {
	if r.past == nil {
		f, err := r.snapshot.Open(ctx)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		if r.past, err = downgrade.Read(ctx, f); err != nil {
			return nil, err
		}
	}
	return r.past.Manifests(ctx, n)
}

// replacedBy returns the manifests that an earlier restore has replaced. There are none if this node was not part of it.
func (r replacer) replacedBy(n downgrade.Node, id string) (all []downgrade.Manifest, err error) {
	runs, err := journal.List(r.runs)
	if err != nil {
		return nil, err
	}

	run, err := Find(runs, id)
	if errors.Is(err, journal.ErrNoRun) {
		return nil, checkReadable(runs, id)
	}
	if run.Err != nil || !run.State.Committed {
		return nil, checkReadable([]journal.Summary{run}, id)
	}
	plan, err := Decode(run.Plan)
	if err != nil {
		return nil, err
	}

	for _, replaced := range plan.Node.Replacements {
		m := downgrade.Manifest{Component: replaced.Component, Source: "run " + id}
		if n.Current[m.Component] == nil {
			return nil, fmt.Errorf("%w: %s is no longer a static pod", noderun.ErrChanged, m.Component)
		}

		text, err := run.Read(r.runs, plan.Node.Pod(m.Component).File)
		if err == nil {
			m.Manifest, err = staticpod.Parse(text)
		}
		if err == nil {
			m.Manifest, err = n.Adapt(m.Component, m.Manifest)
		}
		if err != nil {
			return nil, fmt.Errorf("the manifest of %s that run %s has replaced: %w", m.Component, id, err)
		}
		all = append(all, m)
	}
	return all, nil
}

// checkReadable returns an error if a journal cannot be read, because it may belong to the restore with this ID.
func checkReadable(runs []journal.Summary, id string) error {
	for _, r := range runs {
		if r.Err != nil {
			err := fmt.Errorf("it is not known which manifests restore %s has replaced: run %s: %w", id, r.Name, r.Err)
			return hint.Default(err, "see what to do: %s", hint.OnNode("status"))
		}
	}
	return nil
}

// noEffect matches flags of etcd whose change would mislead the user: the paths are those in the container, and an etcd
// with data ignores the initial cluster.
var noEffect = regexp.MustCompile(`^--(data-dir|wal-dir|initial-cluster(-state|-token)?)=`)

// describe returns how a manifest differs from the current one.
func describe(m downgrade.Manifest, current *staticpod.Manifest) noderun.Replacement {
	words := func(of *staticpod.Manifest) []string {
		c, err := of.Program(m.Component)
		if err != nil {
			return nil
		}

		all := slices.DeleteFunc(slices.Concat(c.Command, c.Args), noEffect.MatchString)
		for _, v := range of.Pod.Volumes {
			if v.HostPath != "" && !holdsData(of, v.Name) {
				all = append(all, v.HostPath)
			}
		}
		return all
	}

	without := func(all, others []string) []string {
		return slices.DeleteFunc(all, func(word string) bool { return slices.Contains(others, word) })
	}

	removed := without(words(current), words(m.Manifest))
	return noderun.Replacement{
		Component: m.Component, Source: m.Source, SHA256: noderun.Digest(m.Bytes()), Manifest: m.Manifest,
		Image: downgrade.Image(m.Manifest, m.Component), CurrentImage: downgrade.Image(current, m.Component),
		Adds: without(words(m.Manifest), words(current)), Removes: append(removed, without(slices.Clone(m.Lost), removed)...),
		Carried: m.Carried, NotTaken: m.NotTaken,
	}
}

// holdsData reports whether a volume contains etcd's data or log. The plan shows these directories elsewhere.
func holdsData(m *staticpod.Manifest, volume string) bool {
	storage, err := m.Storage()
	hasLog := storage.WAL != nil && storage.WAL.Volume == volume
	return err == nil && (storage.Data.Volume == volume || hasLog)
}
