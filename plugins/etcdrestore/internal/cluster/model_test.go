package cluster_test

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cluster"
	"github.com/etcd-restore/etcd-restore/test/support/need"
	"github.com/etcd-restore/etcd-restore/test/support/sample"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestModel runs recover on simulated machines with several faults, and compares what it says with the truth. The diagnosis, the
// search for a source, the screens and the checks are the real ones.
func TestModel(t *testing.T) {
	need.Linux(t)
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("TMPDIR", t.TempDir())
	t.Setenv("PATH", "")

	random := sample.Rand(t)
	applied := map[remedy.Kind]int{}
	for range 400 {
		all, story := drawMachines(random)
		accept := []remedy.Risk{remedy.Restart, remedy.Reconfigure}
		if random.IntN(2) == 0 {
			accept = remedy.Risks()
			story += ", all risks accepted"
		}

		t.Run(story, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				time.Sleep(time.Until(topologytest.Noon))
				m := &model{t: t, machines: all, accept: accept, applied: applied}
				m.checkTwoRuns()
			})
		})
	}

	t.Log("remedies:", applied)
	if applied[remedy.Act] == 0 || applied[remedy.Rejoin] == 0 || applied[remedy.Restore] == 0 {
		t.Error("the sample lacks a kind of remedy")
	}
}

// model is the cluster of recover. It simulates each change, and passes all other requests on.
type model struct {
	remedy.Cluster
	machines
	t     *testing.T
	world *world

	accept  []remedy.Risk
	applied map[remedy.Kind]int

	changes int // that recover has made
}

// checkTwoRuns checks the first run, and that a second one does not undo it.
func (m *model) checkTwoRuns() {
	err := m.checkRun()
	served := m.served()
	m.changes = 0

	again := m.checkRun()
	if err == nil && (again != nil || m.changes > 0) {
		m.t.Errorf("after a success, the second run makes %d changes, and ends with %v", m.changes, again)
	}
	if m.served() < served {
		m.t.Errorf("the second run goes back from revision %d to %d", served, m.served())
	}
}

// checkRun runs recover, checks its screens and its result, and returns its error.
func (m *model) checkRun() error {
	newest := m.newest()
	before := m.served()
	emptyClusters := m.emptyClusters()
	screens, err := m.recover()

	served := m.served()
	losesWrites := served != 0 && served != before && served < newest
	warned := false
	for _, s := range screens {
		warned = warned || slices.ContainsFunc(s.Risks, isAboutData)
		if lines := strings.Count(s.Words(), "\n"); lines > 30 {
			m.t.Errorf("a screen has %d lines", lines)
		}
	}

	switch {
	case err == nil && slices.ContainsFunc(m.machines, func(m *machine) bool { return !m.takesPart() }):
		m.t.Errorf("it succeeds, although a member does not serve")
	case losesWrites && !warned:
		m.t.Errorf("revision %d of %d serves, and no risk has said so", served, newest)
	case m.emptyClusters() > emptyClusters:
		m.t.Errorf("it has started an empty cluster")
	case errors.Is(err, remedy.ErrOutdated):
		m.t.Errorf("nobody else has changed the cluster: %v", err)
	case err != nil && !errors.Is(err, remedy.ErrManual) && !errors.Is(err, remedy.ErrNotAccepted) && !errors.Is(err, fleet.ErrNotConnected):
		m.t.Errorf("it fails: %v", err)
	}

	if served != before && len(screens) > 0 {
		m.checkClaims(screens, losesWrites)
	}
	return err
}

// checkClaims checks the screens of a run that has brought a quorum back.
func (m *model) checkClaims(screens []*cluster.Screen, losesWrites bool) {
	namesData := false
	for _, s := range screens {
		namesData = namesData || s.Serves != nil && s.Serves.Revision == m.served()
	}
	deniesLoss := !slices.ContainsFunc(screens, func(s *cluster.Screen) bool { return !strings.HasPrefix(s.Loses, "none") })

	if last := screens[len(screens)-1]; !namesData && last.Serves != nil {
		m.t.Errorf("revision %d serves after this screen:\n%s", m.served(), last.Words())
	}
	if losesWrites && deniesLoss {
		m.t.Errorf("writes are lost after this screen:\n%s", screens[0].Words())
	}
}

func isAboutData(risk remedy.Risk) bool {
	return slices.Contains([]remedy.Risk{remedy.Unproven, remedy.Loss, remedy.Backup, remedy.Divergent}, risk)
}

// recover runs the command with --yes.
func (m *model) recover() ([]*cluster.Screen, error) {
	healthy := topologytest.Situation(m.t, len(m.machines), "all well")
	m.world = &world{t: m.t, in: m.input(m.t), members: healthy.Answers[0].Report.Data.Members, server: healthy.Kubernetes.Server}

	streams := cli.Streams{In: strings.NewReader(""), Out: io.Discard, ErrOut: io.Discard}
	o := &cluster.RecoverOptions{ClusterOptions: cli.ClusterOptions{Options: m.world.options(), Streams: streams}, Yes: true}
	o.Accept = remedy.RiskNames(m.accept)
	for _, a := range m.world.in.Answers {
		o.SSH = append(o.SSH, a.Host)
	}

	return o.RecoverThrough(m.t.Context(), m.world.open, func(real remedy.Cluster) remedy.Cluster {
		m.Cluster = real
		return m
	})
}

// Survey lets the nodes of the world report the current state of the machines.
func (m *model) Survey(ctx context.Context, request fleet.SurveyRequest) (*topology.ControlPlane, error) {
	now := m.input(m.t)
	for i, a := range m.world.in.Answers {
		if a.Report != nil {
			*a.Report = *now.Answers[i].Report
		}
	}
	now.Answers = m.world.in.Answers
	m.world.in = now
	return m.Cluster.Survey(ctx, request)
}

// machine returns the machine whose name or address ends with its number.
func (m *model) machine(name string) *machine { return m.machines[name[len(name)-1]-'1'] }

func (m *model) Fix(ctx context.Context, host string, request nodeapi.FixRequest) (nodeapi.FixAnswer, error) {
	if !request.Apply {
		return m.Cluster.Fix(ctx, host, request)
	}

	m.applied[remedy.Act]++
	m.carryOut(m.machine(host), request.Tasks[0].Do)
	return nodeapi.FixAnswer{}, nil
}

func (m *model) StopEtcd(_ context.Context, host string) error {
	m.carryOut(m.machine(host), decision.StopEtcd{})
	return nil
}

// carryOut simulates a fix.
func (m *model) carryOut(on *machine, fix decision.Action) {
	switch fix {
	case decision.StartKubelet{}:
		on.noKubelet = false
		on.hangs = on.hangs && on.runs
	case decision.RestoreManifest{Component: "etcd"}:
		on.noManifest = false
	case decision.Restart{Component: "etcd"}:
		on.hangs = false
	case decision.StopEtcd{}:
		on.noKubelet = true
		on.runs = false
		on.hangs = false
	case decision.MoveAside{}:
		on.data = nil
	case decision.StartEtcd{}, decision.RestartKubelet{}:
	default:
		m.t.Errorf("the model does not know %#v", fix)
	}

	m.changes++
	m.settle()
}

// Run prepares a procedure with the real code, and simulates it once the user has confirmed it.
func (m *model) Run(ctx context.Context, chosen *remedy.Remedy, confirm func() error) (remedy.Ending, error) {
	errConfirmed := errors.New("confirmed")
	_, err := m.Cluster.Run(ctx, chosen, func() error { return cmp.Or(confirm(), errConfirmed) })
	if !errors.Is(err, errConfirmed) {
		return remedy.Ending{}, err
	}

	if slices.ContainsFunc(chosen.Consents(), func(risk remedy.Risk) bool { return !slices.Contains(m.accept, risk) }) {
		m.t.Errorf("%s begins with the risks %v", chosen.Kind, chosen.Consents())
	}
	switch chosen.Kind {
	case remedy.Rejoin:
		m.rejoin(chosen.Members)
	case remedy.Restore:
		m.restore(chosen.Source.Name)
	default:
		m.t.Errorf("the model does not know the remedy %s", chosen.Kind)
	}

	m.applied[chosen.Kind]++
	m.changes++
	return remedy.Ending{Begun: true}, nil
}

func (m *model) rejoin(names []string) {
	revision := m.served()
	if revision == 0 {
		m.t.Errorf("%s rejoin without a quorum", names)
	}
	for _, name := range names {
		m.renew(m.machine(name), revision)
	}
}

// restore gives all machines the data of a member, or of NODE:DIRECTORY.
func (m *model) restore(source string) {
	node, _, isDirectory := strings.Cut(source, ":")
	from := m.machine(node).data
	if isDirectory {
		from = m.machine(node).moved
	}

	if m.served() > from.revision {
		m.t.Errorf("it restores revision %d, while %d serves", from.revision, m.served())
	}
	for _, on := range m.machines {
		m.renew(on, from.revision)
	}
}

// renew gives a machine new data. The old data stays in directories that count as replaced, which the model leaves out.
func (m *model) renew(on *machine, revision int64) {
	if on.off || on.hidden != nil {
		m.t.Errorf("it replaces the data of a machine whose disk it cannot see")
	}
	*on = machine{data: &store{revision: revision}, runs: true}
}
