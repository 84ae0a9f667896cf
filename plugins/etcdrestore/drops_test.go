package etcdrestore_test

import (
	"context"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore"
	"github.com/etcd-restore/etcd-restore/test/support/linktest"
)

// dropping is a node whose link is down until a time. Its first request still gets a part of the answer.
type dropping struct {
	transport.Node
	part     int // bytes
	until    time.Time
	attempts []transport.Command
}

const wholeAnswer = `{"absent": "it ends node follow"}` + "\n"

func (d *dropping) Name() string { return "cp1" }

func (d *dropping) Leave(ctx context.Context, j transport.Job) error {
	return transport.Detach(ctx, d, j)
}

func (d *dropping) Run(_ context.Context, c transport.Command) (err error) {
	d.attempts = append(d.attempts, c)
	answer := wholeAnswer
	if time.Now().Before(d.until) {
		answer, d.part, err = answer[:d.part], 0, transport.ErrConnection
	}
	if c.Stdout != nil && answer != "" {
		_, _ = io.WriteString(c.Stdout, answer)
	}
	return err
}

// mayRunTwice returns the requests that a node carries out at each attempt.
func mayRunTwice() []string {
	return []string{
		// They change nothing.
		"CheckSweep", "Facts", "Follow", "Hold", "Journal", "ListenAsPeer", "Machine", "PKI", "Plan", "PlanJoin", "PlanRebuild", "PlanRejoin",
		"ReachPeer", "ReportRejoin", "Role", "Runs", "Status", "StatusTrying", "Volume",
		"Compare", "Decide", "Describe", "EncryptionConfig", "Has", "Keys", "NodesBefore", "Objects",
		// They have the same effect each time.
		"Drop", "Export", "Import", "Sweep", "SweepAgents", "SweepExceptProgram", "Tell",
		// Its answer is a secret, and the first token expires.
		"Invite",
	}
}

// TestDrops drops the link before, during and after the answer to each request of nodeapi.
func TestDrops(t *testing.T) {
	t.Parallel()
	for method := range reflect.TypeFor[nodeapi.Client]().Methods() {
		t.Run(method.Name, func(t *testing.T) {
			for _, part := range []int{0, len(wholeAnswer) / 2, len(wholeAnswer)} {
				synctest.Test(t, func(t *testing.T) { testDrop(t, method, part) })
			}
		})
	}
}

func testDrop(t *testing.T, method reflect.Method, part int) {
	good := request(t.Context(), &dropping{}, method)
	short := &dropping{part: part, until: time.Now().Add(transport.OutageLimit / 2)}
	if got := request(t.Context(), short, method); got != good {
		t.Errorf("a short outage after %d bytes gives %s, and a good link %s", part, got, good)
	}
	first, last := short.attempts[0], short.attempts[len(short.attempts)-1]
	if a, b := fmt.Sprint(first.Args, first.Once), fmt.Sprint(last.Args, last.Once); a != b {
		t.Errorf("%s is repeated as %s", a, b)
	}
	if (first.Once.ID == "") != slices.Contains(mayRunTwice(), method.Name) {
		t.Error("it needs either a value for request.repeat, or a reason in mayRunTwice")
	}
	got := request(t.Context(), &dropping{part: part, until: time.Now().Add(2 * transport.OutageLimit)}, method)
	if got != good && !strings.Contains(got, transport.ErrConnection.Error()) {
		t.Errorf("a long outage after %d bytes gives %s", part, got)
	}
}

// neverDropped returns the requests and commands at which no end-to-end test drops the link, with the reasons.
func neverDropped() map[string]string {
	return map[string]string{
		"Abandon":      "it needs a restore that is stuck after its commit point; the node replays its answer like that of Prune",
		"Invite":       "it needs a second machine with Kubernetes; a repetition only creates another token",
		"Keys":         "it needs Kubernetes; it only reads, and is repeated like Objects",
		"NodesBefore":  "it needs a worker; it only reads, and is repeated like Objects",
		"Reclaim":      "it needs a full database; the node replays its answer like that of StopEtcd",
		"StatusTrying": "it needs an API server with wrong flags; it only reads, and is repeated like Status",
		"Fix":          "it needs a stopped program; the node replays its answer like that of StopEtcd",
		"Directory":    "it needs a kubelet; the node replays its answer like that of InstallArchiver",
		"archive copy": "it only reaches nodes through nodeapi.Bucket, whose test drops the link",
		"undo":         "it only reaches nodes by running save, and with EncryptionConfig",
		"hosts":        "it stores the flags, and sends no request",

		"EncryptionConfig": "it needs an API server that encrypts; it only reads, and is repeated like PKI",
	}
}

// TestAllAreDropped checks that an end-to-end test drops the link at each request, and in each command that can reach nodes.
func TestAllAreDropped(t *testing.T) {
	t.Parallel()
	dropped := map[string]bool{}
	for _, cases := range []linktest.Cases{linktest.OnHosts(), linktest.InKubernetes()} {
		for _, c := range cases {
			dropped[c.Command] = true
			for method := range c.Requests {
				dropped[method] = true
			}
		}
	}
	var all []string
	for method := range reflect.TypeFor[nodeapi.Client]().Methods() {
		all = append(all, method.Name)
	}
	root := etcdrestore.NewRoot(etcdrestore.Streams{Out: io.Discard, ErrOut: io.Discard})
	for todo := root.Commands(); len(todo) > 0; todo = slices.Concat(todo[1:], todo[0].Commands()) {
		if c := todo[0]; !c.HasSubCommands() && c.Flags().Lookup("ssh") != nil {
			all = append(all, strings.TrimPrefix(c.CommandPath(), root.CommandPath()+" "))
		}
	}
	for _, name := range all {
		if dropped[name] == (neverDropped()[name] != "") {
			t.Errorf("%s needs either a case in test/support/linktest, or a reason in neverDropped", name)
		}
	}
}
