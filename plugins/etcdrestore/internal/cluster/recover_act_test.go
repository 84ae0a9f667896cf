package cluster

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestActionsEnd gives recover two stopped kubelets that no action brings back.
func TestActionsEnd(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		accept         []string
		refuses, fails string // a node
		want           error
		started, says  string
	}{
		"plain --yes":         {want: remedy.ErrNotAccepted},
		"another risk":        {accept: []string{"reconfigure"}, want: remedy.ErrNotAccepted},
		"they do not help":    {accept: []string{"restart"}, want: remedy.ErrManual, started: "cp2 cp3", says: "Done: cp2 and cp3: start it"},
		"the first one fails": {accept: []string{"restart"}, fails: "cp2", want: remedy.ErrManual, started: "cp2 cp3", says: "Failed: cp2: start it: broken"},
		"one is refused":      {accept: []string{"restart"}, refuses: "cp2", want: remedy.ErrManual, started: "cp3", says: "Not done: cp2: start kubelet: masked"},
	} {
		t.Run(name, func(t *testing.T) {
			var started []string
			fix := func(node string, request nodeapi.FixRequest) (answer nodeapi.FixAnswer, err error) {
				switch {
				case !request.Apply && node == c.refuses:
					answer.Previews = []nodefix.Preview{{Error: "masked"}}
				case !request.Apply:
					answer.Previews = []nodefix.Preview{{Does: "start it", Effect: touching("stopped")}}
				default:
					if started = append(started, node); node == c.fails {
						err = errors.New("broken")
					}
				}
				return answer, err
			}

			nodes := &fleet.Nodes{}
			for _, a := range topologytest.Situation(t, 3, "cp1 leaderless, cp2 cp3 stopped, cp2 cp3 no kubelet, no API").Answers {
				nodes.All = append(nodes.All, &fleettest.Node{Host: a.Host, Answer: func(args []string) (any, error) {
					if !slices.Contains(args, "fix") {
						return nodeapi.Status{Report: *a.Report}, nil
					}
					var request nodeapi.FixRequest
					if err := json.Unmarshal([]byte(args[len(args)-1]), &request); err != nil {
						return nil, err
					}
					return fix(a.Report.Hostname, request)
				}})
			}

			r := newRecovering(t, "")
			r.Yes, r.Accept = true, c.accept
			r.fleet = cli.Fleet(&r.ClusterOptions, nodes)
			synctest.Test(t, func(t *testing.T) {
				if err := r.run(t.Context()); !errors.Is(err, c.want) {
					t.Errorf("got %v, want %v", err, c.want)
				}
			})

			if got := strings.Join(started, " "); got != c.started {
				t.Errorf("it has started %q, want %q", got, c.started)
			}
			if c.says != "" && !strings.Contains(oneLine(r.report.Words()), c.says) {
				t.Errorf("no %q in:\n%s", c.says, r.report.Words())
			}
		})
	}
}

// touching returns the effect of an action on a kubelet in a state.
func touching(state string) nodefix.Effect {
	return nodefix.Effect{Programs: []nodefix.Program{{Name: "the kubelet", State: state}}}
}
