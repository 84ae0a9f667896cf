package fleet_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

const apiTimeout = 5 * time.Second

// hangingServer is a workstation whose API server does not answer.
type hangingServer struct{ fleet.Workstation }

func (hangingServer) AskKubernetes(ctx context.Context) (*topology.Kubernetes, error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	<-ctx.Done()
	return nil, ctx.Err()
}

// fleetIn returns three nodes in a situation, which answer after a delay, and counts their requests.
func fleetIn(t *testing.T, situation string, delay time.Duration) (*fleet.Fleet, *atomic.Int32) {
	f, requests := fleettest.New(), new(atomic.Int32)
	f.Workstation = hangingServer{f.Workstation}
	for _, a := range topologytest.Situation(t, 3, situation).Answers {
		if a.Err != nil {
			f.Failed = append(f.Failed, fleet.Unreached{Name: a.Host, Err: a.Err})
			continue
		}
		f.All = append(f.All, &fleettest.Node{Host: a.Host, Answer: func([]string) (any, error) {
			requests.Add(1)
			time.Sleep(delay)
			return nodeapi.Status{Report: *a.Report}, nil
		}})
	}
	return f, requests
}

// A survey gives up on the API server early only if the members prove that they have no quorum.
func TestSurveyWithoutQuorum(t *testing.T) {
	t.Parallel()
	for situation, want := range map[string]time.Duration{
		"cp1 leaderless, cp2 cp3 damaged":      time.Second,
		"cp1 cp2 cp3 stopped":                  time.Second,
		"cp1 leaderless, cp2 stopped, cp3 off": time.Second,
		"cp1 leaderless, cp2 cp3 off":          apiTimeout, // they may only be cut off from here
		"cp1 cp2 hangs, cp3 stopped":           apiTimeout, // they may only be slow
		"cp1 anew, cp2 cp3 empty":              time.Second,
		"cp1 anew, cp2 cp3 off":                apiTimeout,
		"cp1 anew, cp2 cp3 not asked":          apiTimeout,
		"cp1 anew":                             apiTimeout,
		"cp1 cp2 cp3 emptied":                  apiTimeout,
		"cp3 stopped":                          apiTimeout,
	} {
		synctest.Test(t, func(t *testing.T) {
			f, _ := fleetIn(t, situation, time.Second)
			begun := time.Now()
			plane, err := f.Survey(t.Context(), fleet.SurveyRequest{})
			kit.Must(t, err)
			if got := plane.Time.Sub(begun); got != time.Second {
				t.Errorf("%s: the time of the survey is %s after its start, and not that of the answers", situation, got)
			}
			if took := time.Since(begun); took != want || plane.KubernetesErr == "" {
				t.Errorf("%s: after %s, want %s: %q", situation, took, want, plane.KubernetesErr)
			}
		})
	}
}

// The waits of a survey overlap with the connection to a host that is off. Each node is asked once until the first survey
// has ended, and again for the next one (I6).
func TestHeadStart(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const connecting = 10 * time.Second
		f, requests := fleetIn(t, "cp3 off", 3*time.Second)
		begun := time.Now()
		f.HeadStart = fleet.NewHeadStart(t.Context(), f, fleet.Timeout)
		for _, n := range f.All {
			f.HeadStart.Ask(n)
		}
		time.Sleep(connecting)
		if f.OnlyEtcd(t.Context()) {
			t.Error("the nodes have API servers")
		}
		_, err := f.Preview(t.Context())
		kit.Must(t, err)
		_, err = f.Survey(t.Context(), fleet.SurveyRequest{})
		kit.Must(t, err)
		if took := time.Since(begun); took != connecting || requests.Load() != 2 {
			t.Errorf("%d requests in %s", requests.Load(), took)
		}
		_, err = f.Survey(t.Context(), fleet.SurveyRequest{})
		if err != nil || requests.Load() != 4 {
			t.Errorf("%d requests after the second survey: %v", requests.Load(), err)
		}
	})
}
