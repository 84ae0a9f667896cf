package remedy

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// person is a user who accepts each remedy, and gives up no node.
type person struct {
	whileReading func() // may be nil
}

func (p *person) Confirm(context.Context, *Remedy, bool) error {
	if p.whileReading != nil {
		p.whileReading()
	}
	return nil
}

func (*person) CanAnswer() bool                                { return false }
func (*person) IsGone(context.Context, Question) (bool, error) { return false, nil }
func (*person) Waiting(string) func()                          { return func() {} }
func (*person) Note(string)                                    {}
func (*person) Warn(string)                                    {}

// described is a cluster that Recover must not change. Each survey takes three seconds.
type described struct {
	Cluster
	input   topology.Input
	surveys int
}

func (c *described) Survey(_ context.Context, request fleet.SurveyRequest) (*topology.ControlPlane, error) {
	c.surveys++
	time.Sleep(3 * time.Second)
	return topology.New(c.input, request.Choice)
}

func (*described) Fix(_ context.Context, _ string, request nodeapi.FixRequest) (answer nodeapi.FixAnswer, err error) {
	if request.Apply {
		return answer, errChanged
	}
	answer.Previews = make([]nodefix.Preview, len(request.Tasks))
	return answer, nil
}

func (*described) StopEtcd(context.Context, string) error { return errChanged }

func (*described) Run(_ context.Context, _ *Remedy, confirm func() error) (Ending, error) {
	return Ending{}, cmp.Or(confirm(), errChanged)
}

var errChanged = errors.New("the cluster was changed")

func TestFactsChangeDuringQuestion(t *testing.T) {
	t.Parallel()
	for first, then := range map[string]string{
		"cp1 hangs, cp2 cp3 damaged, no API": "all well",
		"cp3 empty":                          "cp3 stopped",
		"cp3 stopped, cp3 no kubelet":        "cp3 damaged, cp3 no kubelet",
	} {
		synctest.Test(t, func(t *testing.T) {
			c := &described{input: topologytest.Situation(t, 3, first)}
			u := &person{whileReading: func() { c.input = topologytest.Situation(t, 3, then) }}
			if _, err := Recover(t.Context(), c, u, Request{}); !errors.Is(err, ErrOutdated) {
				t.Errorf("%s, then %s: %v", first, then, err)
			}
		})
	}
}

func atOnce(*Remedy) bool { return true }

// The second survey is skipped only if the first is complete and fresh, and the user was not asked.
func TestSecondSurvey(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		age               time.Duration // from the end of the first survey
		uncompared, asked bool
		surveys           int
	}{
		"fresh":        {age: 2*time.Second - time.Millisecond, surveys: 1},
		"old":          {age: 2 * time.Second, surveys: 2},
		"not compared": {uncompared: true, surveys: 2},
		"asked":        {asked: true, surveys: 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			c := &described{input: topologytest.Situation(t, 3, "cp1 leaderless, cp2 cp3 damaged")}
			r := &recovery{cluster: c, user: &person{}, Request: Request{Yes: !tc.asked, Accept: Risks()}}
			chosen, err := r.await(t.Context(), fleet.SurveyRequest{Compare: !tc.uncompared}, 0, atOnce)
			kit.Must(t, err)

			time.Sleep(tc.age)
			if kit.Must(t, r.confirm(t.Context(), chosen)); c.surveys != tc.surveys {
				t.Errorf("%s: %d surveys, want %d", name, c.surveys, tc.surveys)
			}
		})
	}
}

// TestGiveUpWithoutTerminal checks which nodes Recover leaves out of a restore by itself, and that this needs a risk.
func TestGiveUpWithoutTerminal(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ situation, destroyed, want string }{
		{"cp1 leaderless, cp2 empty, cp3 reset, no API", "", "cp3"},
		{"cp1 leaderless, cp2 cp3 reset, no API", "", ""}, // they could be a quorum of the old cluster
		{"cp1 leaderless, cp2 cp3 reset, no API", "cp2", ""},
		{"cp1 leaderless, cp2 cp3 reset, no API", "cp2 cp3", "cp2 cp3"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := &recovery{cluster: &described{input: topologytest.Situation(t, 3, tc.situation)}, user: &person{}}
			r.report.Choice.Destroyed = strings.Fields(tc.destroyed)
			last, err := r.await(t.Context(), fleet.SurveyRequest{}, 0, atOnce)
			kit.Must(t, err)

			gaveUp, err := r.giveUp(t.Context(), last)
			kit.Must(t, err)
			if got := strings.Join(r.report.Choice.Exclude, " "); got != tc.want || gaveUp != (got != "") {
				t.Errorf("%+v: it leaves out %q, for %s", tc, got, last.Plane.Verdict.Message)
			}

			next, err := r.await(t.Context(), fleet.SurveyRequest{}, 0, atOnce)
			if kit.Must(t, err); slices.Contains(next.Consents(), Reconfigure) != gaveUp {
				t.Errorf("%+v: the risks are %v", tc, next.Consents())
			}
		})
	}
}

// After a fix, recover waits for a node that is starting, but not for a problem that only the user can fix.
func TestWaitAfterFix(t *testing.T) {
	t.Parallel()
	for situation, want := range map[string]bool{"cp3 disk full": true, "cp3 unready": false} {
		if got := endsWaiting(choose(t, topologytest.Situation(t, 3, situation)), true, 1); got != want {
			t.Errorf("%s: got %t, want %t", situation, got, want)
		}
	}
}

func TestAwaitLeases(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		age, passesAfter, want time.Duration
		check                  string
	}{
		"controllers":   {10 * time.Second, 30 * time.Second, 30 * time.Second, "Controllers"},
		"kubelets":      {10 * time.Second, 30 * time.Second, 30 * time.Second, "Nodes"},
		"never renewed": {10 * time.Second, time.Hour, leaseTime - 10*time.Second, "Nodes"},
		"old start":     {leaseTime, 30 * time.Second, 0, "Nodes"},
		"other check":   {10 * time.Second, 30 * time.Second, 0, "Members"},
	} {
		r := &recovery{user: &person{}}
		plane := choose(t, topologytest.Situation(t, 3, "all well")).Plane
		plane.Nodes[1].Report.Manifests.Components[1].Container.Started = new(topologytest.Noon.Add(-tc.age))

		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			_, err := r.awaitLeases(t.Context(), plane, func(context.Context) (*proof.Report, error) {
				result := proof.Result{Check: tc.check, State: proof.Failed}
				if time.Since(begun) >= tc.passesAfter {
					result.State = proof.OK
				}
				return &proof.Report{Results: []proof.Result{result}}, nil
			})
			kit.Must(t, err)

			if got := time.Since(begun); got != tc.want {
				t.Errorf("%s: it has waited for %s, want %s", name, got, tc.want)
			}
		})
	}
}
