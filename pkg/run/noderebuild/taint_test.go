package noderebuild

import (
	"fmt"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

func TestKeepsTaint(t *testing.T) {
	t.Parallel()
	p := new(Plan)
	for _, step := range []struct{ node, label, taint, want string }{
		{"w1", "worker", "other", "[cp1 cp2 new]"},
		{"cp1", controlPlaneRole, "other", "[]"},
		{"cp2", controlPlaneRole, controlPlaneRole, "[cp2 new]"},
	} {
		var c keyspace.Change
		c.Key = []byte("/registry/minions/" + step.node)
		c.Value = fmt.Appendf(nil, `{"apiVersion":"v1","kind":"Node","metadata":{"name":%q,"labels":{%q:""}},"spec":{"taints":[{"key":%q,"effect":"NoSchedule"}]}}`,
			step.node, step.label, step.taint)
		p.recordNode(c)
		var tainted []string
		for _, name := range []string{"cp1", "cp2", "new"} {
			if p.Member = name; p.keepsTaint() {
				tainted = append(tainted, name)
			}
		}
		if got := fmt.Sprint(tainted); got != step.want {
			t.Errorf("after %s: %s, want %s", step.node, got, step.want)
		}
	}
}
