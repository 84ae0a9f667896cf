package cluster

import (
	"reflect"
	"regexp"
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/results"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// numbers calls visit for each integer below v, with its path.
func numbers(v reflect.Value, path string, visit func(path string, number reflect.Value)) {
	switch {
	case v.CanInt(), v.CanUint():
		visit(path, v)
	case v.Kind() == reflect.Pointer && !v.IsNil():
		numbers(v.Elem(), path, visit)
	case v.Kind() == reflect.Slice && v.Len() > 0:
		numbers(v.Index(0), path, visit)
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				numbers(value, path+"."+field.Name, visit)
			}
		}
	}
}

// TestZeroIsANumber sets each number in the report of a node to 0 and to 1. The output must only differ in its
// digits: otherwise 0 has a meaning of its own, such as "unknown".
func TestZeroIsANumber(t *testing.T) {
	t.Parallel()
	special := []string{
		".Etcd.Quota",           // etcd replaces 0 by its default
		".Data.DBSize",          // an empty file is not a database
		".Health.DBInUse",       // a database has at least four pages
		".Data.ConsistentIndex", // the first entry of a log has the index 1

		".Manifests.Components.Container.Restarts", // 0 is not printed
	}
	digits := regexp.MustCompile(`[0-9]+`)
	output := func(situation, path string, value int64) string {
		in := topologytest.Situation(t, 3, situation)
		r := in.Answers[2].Report
		r.Data.WALPath, r.Data.WALFree = "/var/lib/wal", r.Data.Free
		numbers(reflect.ValueOf(r), "", func(at string, number reflect.Value) {
			if at == path {
				number.Set(reflect.ValueOf(value).Convert(number.Type()))
			}
		})
		plane, o := advise(t, in, topology.Choice{})
		var p output.Page
		results.NodeWords(&p, r)
		return digits.ReplaceAllString(o.newClusterStatus(plane).Words()+p.String()+r.Judge(nil).Message, "N")
	}
	for _, situation := range []string{"all well", "cp3 stopped"} {
		numbers(reflect.ValueOf(topologytest.Situation(t, 3, situation).Answers[2].Report), "", func(path string, _ reflect.Value) {
			if zero, one := output(situation, path, 0), output(situation, path, 1); zero != one && !slices.Contains(special, path) {
				t.Errorf("%s: with %s = 0:\n%s\nwith 1:\n%s", situation, path, zero, one)
			}
		})
	}
}
