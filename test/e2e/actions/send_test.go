//go:build e2e

package actions

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// Exit codes.
const (
	done    = 0
	refused = 6
	killed  = 128 + 9
)

// outcome is a node's answer to a request.
type outcome struct {
	lab.Result // with the code refused for a preview that has an error
	preview    nodefix.Preview
}

func (o outcome) String() string {
	return fmt.Sprintf("exit code %d\n%s%s", o.Code, o.Stdout, o.Stderr)
}

// send sends the action of a row to the node, as a workstation does. It asks for a preview if accepted is nil. Unless killWhen is
// "", the program is killed as soon as that script succeeds.
func (n *node) send(t *testing.T, r Row, accepted *nodefix.Preview, killWhen string) outcome {
	t.Helper()
	if r.ByRecover {
		return n.sendRecover(t, accepted == nil, killWhen)
	}

	task := nodefix.Task{Do: r.Do}
	if accepted != nil {
		task.Digest = accepted.Digest
	}
	request, err := json.Marshal(nodeapi.FixRequest{ClusterID: n.clusterID, Tasks: []nodefix.Task{task}, Apply: accepted != nil})
	kit.Must(t, err)

	o := n.runPlugin(t, killWhen, "node", "request", "fix", n.expand(t, string(request)))
	if accepted == nil && o.Code == done {
		var answer nodeapi.FixAnswer
		kit.Must(t, json.Unmarshal([]byte(o.Stdout), &answer))
		o.preview = answer.Previews[0]
	}
	if o.preview.Error != "" {
		t.Log("the preview refuses:", o.preview.Error)
		o.Code = refused
	}
	return o
}

// sendRecover runs recover on the node.
func (n *node) sendRecover(t *testing.T, dryRun bool, killWhen string) outcome {
	t.Helper()
	return n.runPlugin(t, killWhen, "recover", "--local", "--yes", "--accept", "restart,reconfigure,compaction", fmt.Sprint("--dry-run=", dryRun))
}

func (n *node) runPlugin(t *testing.T, killWhen string, args ...string) outcome {
	t.Helper()
	command := append([]string{plugin}, args...)
	if killWhen != "" {
		command = append([]string{lab.Stopat, "-when", functions + killWhen}, command...)
	}
	result := n.run(t, command...)
	t.Logf("%s exit code %d after %.1f s: %s", n.clock(), result.Code, result.Took.Seconds(), strings.Join(strings.Fields(result.Stdout+result.Stderr), " "))
	return outcome{Result: result}
}

// attempt previews an action, and carries it out unless the node refuses it. Any other error fails the test.
func (n *node) attempt(t *testing.T, r Row, killWhen string) outcome {
	t.Helper()
	o := n.send(t, r, nil, "")
	if o.Code == done {
		o = n.send(t, r, &o.preview, killWhen)
	}
	if o.Code != done && o.Code != refused && (o.Code != killed || killWhen == "") {
		t.Fatalf("the action has failed: %s", o)
	}
	return o
}

// insist is like attempt, but the node must not refuse.
func (n *node) insist(t *testing.T, r Row, killWhen string) outcome {
	t.Helper()
	return unrefused(t, r, func() outcome { return n.attempt(t, r, killWhen) })
}

// unrefused returns the result of ask. It asks again after a refusal if a program is crashing, because the node's diagnosis
// differs in the moments in which that program runs.
func unrefused(t *testing.T, r Row, ask func() outcome) (o outcome) {
	t.Helper()
	_ = lab.Eventually(t.Context(), patience/3, func(context.Context) error { // o has the last result
		if o = ask(); o.Code == refused && len(r.Crashing) > 0 {
			return errors.New("refused")
		}
		return nil
	})
	if o.Code == refused {
		t.Fatalf("the node refuses the action: %s", o)
	}
	return o
}

func (n *node) requirePreview(t *testing.T, r Row) {
	t.Helper()
	if o := unrefused(t, r, func() outcome { return n.send(t, r, nil, "") }); o.Code != done {
		t.Fatalf("the preview has failed: %s", o)
	}
}

func (n *node) requireDone(t *testing.T, r Row) {
	t.Helper()
	n.insist(t, r, "")
}
