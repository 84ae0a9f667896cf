package cli

import (
	"bytes"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// TestClusterProgressWithoutAPIServer checks that no failure is reported while a restore has stopped
// the API server through which the nodes are reached.
func TestClusterProgressWithoutAPIServer(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		ssh  []string
		want string
	}{
		"pods": {nil, "no API server is up"},
		"ssh":  {[]string{"cp1"}, "not responding: EOF"},
	} {
		var out strings.Builder
		c := (&ClusterOptions{Options: &Options{Progress: "plain"}, Streams: Streams{ErrOut: &out}, SSH: tc.ssh}).NewRunProgress("R", []string{"cp1"})
		c.Phase("restore")
		c.Node(nodeapi.RunStatus{Node: "cp1", Phase: "stop", Step: "containers", Lost: "EOF"})
		c.Close()
		if !strings.Contains(out.String(), tc.want) {
			t.Errorf("%s: %s", name, &out)
		}
	}
}

// TestNoSilence checks the reminders if lines are not redrawn: the first within five seconds, and later
// ones less often.
func TestNoSilence(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		begin func(o *ClusterOptions) (over func())
		want  string
	}{
		"anything": {func(o *ClusterOptions) func() { return o.Waiting("the nodes") }, "waiting for the nodes (4s so far)"},
		"a restore of a control plane": {func(o *ClusterOptions) func() {
			c := o.NewRunProgress("run", []string{"cp1", "cp2"})
			c.Phase("restore")
			c.Node(nodeapi.RunStatus{Node: "cp1", Phase: "stop", Step: "others", Event: "intent"})
			c.Node(nodeapi.RunStatus{Node: "cp2", Outcome: "complete"})
			return c.Close
		}, "cp1          stop/others  4s"},
		"a restore through helper pods": {func(o *ClusterOptions) func() {
			c := o.NewRunProgress("run", []string{"cp1"})
			c.Phase("restore")
			c.Node(nodeapi.RunStatus{Node: "cp1", Phase: "stop", Step: "containers", Lost: "EOF", LostSince: time.Now()})
			return c.Close
		}, "stop/containers, runs on its own; reports again once an API server is up  4s"},
		"a restore of a node": {func(o *ClusterOptions) func() {
			s := NewSteps(o.Streams.ErrOut, o.Progress)
			s.Begin("stop", "others", false)
			return s.Close
		}, "stop/others  4s"},
	} {
		for _, mode := range []output.ProgressMode{output.ProgressPlain, output.ProgressAuto} { // in a log
			t.Run(name+", "+string(mode), func(t *testing.T) {
				t.Parallel()
				synctest.Test(t, func(t *testing.T) {
					var out bytes.Buffer
					o := &ClusterOptions{Options: NewOptions(), Streams: Streams{ErrOut: &out}}
					o.Progress = mode
					over := tc.begin(o)
					time.Sleep(5 * time.Second) // by the clock of the synctest bubble
					synctest.Wait()
					if !strings.Contains(out.String(), tc.want) {
						t.Errorf("after 5 s it has said\n%s", out.String())
					}
					said := strings.Count(out.String(), "\n")
					time.Sleep(time.Minute)
					over()
					if more := strings.Count(out.String(), "\n") - said; more < 2 || more > 3 {
						t.Errorf("in a minute %d lines:\n%s", more, out.String())
					}
				})
			})
		}
	}
}

// TestRefusalIsSaid checks that a refused connection to a node is reported immediately, with a hint.
func TestRefusalIsSaid(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	o := &ClusterOptions{Options: NewOptions(), Streams: Streams{ErrOut: &out}}
	c := o.NewRunProgress("run", []string{"cp1"})
	c.Phase("restore")
	c.Node(nodeapi.RunStatus{Node: "cp1", Phase: "stop", Step: "containers", Lost: "no answer"})
	for range 2 {
		c.Node(nodeapi.RunStatus{Node: "cp1", Phase: "stop", Step: "containers", Lost: "cp1: a webhook", Refused: true, Remedy: "kubectl patch it"})
	}
	c.Close()
	if said := out.String(); strings.Count(said, "a webhook\nhint: kubectl patch it\n") != 1 {
		t.Errorf("it says\n%s", said)
	}
}
