//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// needsPerson is the exit code of a check that has found problems.
const needsPerson = 4

// One of three members loses its data while the other two have a quorum, and node check reports that. The
// node rejoins, although the process is killed twice, with an empty directory that has the name in
// kubeadm's configuration. Then node check succeeds, and the old data can be pruned.
func TestRejoin(t *testing.T) {
	s := setUp(t, lab.Options{Nodes: 3})
	lost := s.Node(3)
	s.checked(t, s.node, done, "--wait", "2m")

	lost.LoseData(t, 2)
	r := s.checked(t, lost, needsPerson)
	if !strings.Contains(r.Stdout, "failed   Leader") {
		t.Errorf("the output does not show that etcd is down:\n%s", r.Stdout)
	}
	requireCode(t, refused, s.node.Run(t, node(s.rejoin(t, s.Node(2))...)...)) // this member is running

	rejoin := s.rejoin(t, s.node)
	manifests := lost.Manifests(t)
	r, reached := lost.RunUntil(t, "done:join/member", node(rejoin...)...)
	if !reached {
		t.Fatalf("the command ended with %d\n%s%s", r.Code, r.Stdout, r.Stderr)
	}
	t.Run("killed and rolled back", func(t *testing.T) {
		requireCode(t, done, lost.Run(t, node("rollback")...))
		requireEqual(t, "the manifests", manifests, lost.Manifests(t))
		if list := s.node.Must(t, lab.Etcdctl("member", "list")...); strings.Contains(list, "true") {
			t.Errorf("a learner is left:\n%s", list)
		}
	})
	if r, reached = lost.RunUntil(t, "done:join/etcd", node(rejoin...)...); !reached {
		t.Fatalf("the command ended with %d\n%s%s", r.Code, r.Stdout, r.Stderr)
	}
	requireCode(t, done, lost.Run(t, node("resume")...))
	for _, n := range s.Nodes() {
		s.checked(t, n, done, "--wait", "2m")
	}
	s.requireOneCluster(t)
	s.requireAlive(t)

	runs := lost.Runs(t)
	newest := runs[len(runs)-1]
	shown := lost.Must(t, node("prune", newest)...)
	if !strings.Contains(shown, "removable") {
		t.Errorf("nothing of run %s is removable:\n%s", newest, shown)
	}
	lost.Must(t, node("prune", newest, "--yes")...)
	if shown = lost.Must(t, node("prune", newest)...); strings.Contains(shown, "removable") {
		t.Errorf("the files still exist:\n%s", shown)
	}
	s.checked(t, lost, done)

	t.Run("its data is inconsistent, and it is rolled back", func(t *testing.T) {
		lost.Accuse(t)
		if r, reached = lost.RunUntil(t, "done:join/member", node(s.rejoin(t, s.node)...)...); !reached {
			t.Fatalf("the command ended with %d\n%s%s", r.Code, r.Stdout, r.Stderr)
		}
		requireCode(t, done, lost.Run(t, node("rollback")...))
		requireCode(t, done, lost.Run(t, node(s.rejoin(t, s.node)...)...))
		s.checked(t, lost, done, "--wait", "2m")
	})

	// Without a manifest, there is nothing to edit. The hint contains the commands of kubeadm.
	lost.Must(t, "rm", lab.ManifestDir+"/etcd.yaml")
	r = lost.Run(t, node(s.rejoin(t, s.node)...)...)
	requireCode(t, refused, r)
	command := regexp.MustCompile(`kubeadm join phase [^,\n]*`).FindString(r.Stderr)
	t.Logf("%s$ %s", lost.Name, command)
	kit.Must(t, lab.Eventually(t.Context(), 5*time.Minute, func(ctx context.Context) error { // the load balancer may still use this node's API server, which does not respond
		result, err := lost.Try(ctx, "bash", "-euc", command)
		if err != nil || result.Code != 0 && !strings.Contains(result.Stderr, "can only promote a learner member") { // the hint describes this error
			return fmt.Errorf("%s ended with %d, %v\n%s", command, result.Code, err, result.Stderr)
		}
		return nil
	}))
	s.checked(t, lost, done, "--wait", "2m")
}

// checked runs node check and checks its exit code.
func (s *scene) checked(t *testing.T, n *lab.Node, code int, flags ...string) lab.Result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	r, err := n.Try(ctx, node(append([]string{"check"}, flags...)...)...)
	kit.Must(t, err)
	requireCode(t, code, r)
	return r
}

// rejoin returns the arguments for joining the cluster of another node.
func (s *scene) rejoin(t *testing.T, n *lab.Node) []string {
	t.Helper()
	return []string{"rejoin", "--endpoints", "https://" + n.Address(t) + ":2379", "--others-data-dir", s.DataDir(), "--yes"}
}
