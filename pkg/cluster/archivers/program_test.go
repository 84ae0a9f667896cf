package archivers

import (
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// Nodes with different builds keep them at one path, which changes with each of the builds.
func TestMixedProcessors(t *testing.T) {
	t.Parallel()
	seen := map[string]bool{}
	for _, builds := range [][]string{{"a1", "a1"}, {"a1", "b1"}, {"a1", "b2"}} {
		in, nodes, kept := new(Installation), new(fleet.Nodes), make([]string, len(builds))
		for i, build := range builds {
			nodes.All = append(nodes.All, &fleettest.Node{Answer: func(args []string) (any, error) {
				kept[i] = build
				if m := regexp.MustCompile(`"Name":"(\w+)"`).FindStringSubmatch(strings.Join(args, " ")); m != nil {
					kept[i] = m[1]
				}
				return `"` + kept[i] + `/program"`, nil
			}})
		}
		kit.Must(t, in.placeProgram(t.Context(), nodes), in.RemoveOlderPrograms(t.Context(), nodes))
		dir := path.Dir(in.Config.Program)
		if kept[0] != dir || kept[1] != dir || seen[dir] {
			t.Errorf("%v: the pods use %s, and the nodes keep %v", builds, dir, kept)
		}
		seen[dir] = true
	}
}
