package cluster

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// newRecovering returns a call of recover with an argument, and without nodes.
func newRecovering(t *testing.T, backup string) *recovering {
	t.Helper()
	s, _ := saver(t, "")
	return (&RecoverOptions{ClusterOptions: s.ClusterOptions, Backup: backup}).newRecovering(fleettest.New())
}

// planeIn returns the diagnosis of three nodes in a situation.
func planeIn(t *testing.T, situation string) *topology.ControlPlane {
	t.Helper()
	plane, err := topology.New(topologytest.Situation(t, 3, situation), topology.Choice{})
	kit.Must(t, err)
	return plane
}

// surveyed is a cluster whose surveys have one result.
type surveyed struct {
	remedy.Cluster
	plane *topology.ControlPlane
}

func (s surveyed) Survey(context.Context, fleet.SurveyRequest) (*topology.ControlPlane, error) {
	return s.plane, nil
}

// runOn is like run, with a given diagnosis.
func (r *recovering) runOn(t *testing.T, plane *topology.ControlPlane) error {
	t.Helper()
	result, err := remedy.Recover(t.Context(), surveyed{r, plane}, r, r.request())
	return r.describe(t.Context(), result, err)
}

func oneLine(text string) string { return strings.Join(strings.Fields(text), " ") }

// TestAdviceAtTheEnd checks that recover prints what status knows about a healthy cluster, and offers the unused backup.
func TestAdviceAtTheEnd(t *testing.T) {
	t.Parallel()
	for situation, want := range map[string]string{
		"unauthorized":       "does not accept your kubeconfig copy a new one from a control-plane node: /etc/kubernetes/admin.conf",
		"data of another CA": "help control-plane-lost",
		"once archived":      "archive install s3://backups/prod",
		"all well":           "# only to go back in time: kubectl etcd-restore restore a.db",
	} {
		r := newRecovering(t, "a.db")
		r.fleet = checkedFleet(r, func(*proof.Facts) {})
		kit.Must(t, r.runOn(t, planeIn(t, situation)))

		r.report.Remedies = []*screen{{Does: "rejoin cp3"}}
		for _, r.report.Outcome = range []remedy.Outcome{remedy.NothingToDo, remedy.Recovered} {
			if text := r.report.Words(); !strings.Contains(oneLine(text), want) {
				t.Errorf("%s: no %q in:\n%s", situation, want, text)
			}
		}
	}
}

// checkedFleet returns two nodes that pass all checks, unless change prevents that.
func checkedFleet(r *recovering, change func(*proof.Facts)) *fleet.Fleet {
	nodes := &fleet.Nodes{}
	for name, id := range map[string]string{"cp1": "a1", "cp2": "a2"} {
		nodes.All = append(nodes.All, &fleettest.Node{Host: name, Answer: func([]string) (any, error) {
			facts := fleettest.Facts(name, id)
			facts.Hashes = []proof.Hash{{Member: id, Revision: 100, Hash: 1}}
			change(&facts)
			return facts, nil
		}})
	}
	return cli.Fleet(&r.ClusterOptions, nodes)
}

// If etcd needs no repair and a check does not pass, recover ends with the error of check, and does not report a healthy cluster.
func TestOpenChecksAtTheEnd(t *testing.T) {
	t.Parallel()
	for state, tc := range map[string]struct {
		change func(*proof.Facts)
		want   error
	}{
		topology.StateDegraded: {func(f *proof.Facts) { f.API.Controllers[0].Renewed = f.Time.Add(-time.Hour) }, proof.ErrFailed},
		topology.StateUnknown:  {func(f *proof.Facts) { f.Hashes[0].Error = "deadline exceeded" }, proof.ErrUnknown},
	} {
		r := newRecovering(t, "")
		r.fleet = checkedFleet(r, tc.change)
		err := r.runOn(t, planeIn(t, "all well"))
		if !errors.Is(err, tc.want) || r.report.State != state || r.report.Outcome != remedy.NeedsPerson {
			t.Errorf("%s: %v, outcome %s\n%s", state, err, r.report.Outcome, r.report.Words())
		}
	}
}

func TestProblemsAfterRestore(t *testing.T) {
	t.Parallel()
	for situation, problem := range map[string]bool{"all well": false, "cp2 disk full": true} {
		r := newRecovering(t, "")

		r.report = recoveryReport{Outcome: remedy.Recovered, Remedies: []*screen{{Does: "restore"}}, Check: &proof.Report{}, Restore: &clusterResult{}}
		r.describeRestore(&remedy.Report{Outcome: remedy.Recovered, Review: remedy.Choose(planeIn(t, situation), false)})

		text := r.report.Words()
		if strings.Contains(text, "cp2: ") != problem || strings.Contains(text, "etcd-restore recover") != problem {
			t.Errorf("%s:\n%s", situation, text)
		}
	}
}

// The checks leave out the machine of a removed member, but status does not.
func TestRemovedMachineStillJoins(t *testing.T) {
	t.Parallel()
	r := newRecovering(t, "")
	result := &remedy.Report{Outcome: remedy.Recovered, Removed: true, Last: remedy.Choose(planeIn(t, "all well"), false)}
	result.Remedies = []*remedy.Remedy{{Kind: remedy.Act, Plane: result.Last.Plane}}
	result.Review = remedy.Choose(planeIn(t, "cp3 removed, cp3 reset"), false)
	kit.Must(t, r.describe(t.Context(), result, nil))

	if text := r.report.Words(); strings.Contains(text, "Recovered") || !strings.Contains(text, "DEGRADED") || !strings.Contains(text, "kubeadm join") {
		t.Error(text)
	}
}

func TestCompactionNamesOmittedMembers(t *testing.T) {
	t.Parallel()
	s := newRecovering(t, "").newScreen(remedy.Choose(planeIn(t, "cp1 cp2 cp3 full, cp3 off"), false))
	if text := s.Words(); !strings.Contains(oneLine(text), "on cp3 is not defragmented, and may still be full") {
		t.Error(text)
	}
}

func TestRemovedMemberOnScreen(t *testing.T) {
	t.Parallel()
	text := newRecovering(t, "").newScreen(remedy.Choose(planeIn(t, "cp2 voted out"), false)).Words()
	if !strings.Contains(text, "etcd on cp2 is not a member") || strings.Contains(text, "HISTORY") {
		t.Error(text)
	}
}

// The names of lost keys precede the revisions, because the screen cuts the end of a long text.
func TestLossNamesKeysFirst(t *testing.T) {
	t.Parallel()
	loss := &schema.Loss{
		Revisions: []schema.LostRevisions{{From: 207, To: 210}},
		Missing:   schema.LostKeys{Count: 1, Names: []string{"/registry/secrets/default/db"}},
	}
	got := describeLoss(loss)
	if len(got) != 2 || !strings.Contains(got[0], "secrets/default/db") || !strings.Contains(got[1], "207 to 210") {
		t.Errorf("%q", got)
	}
}
