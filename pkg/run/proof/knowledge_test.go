package proof

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// ours is an error from which the state of the asked server does not follow.
const ours = "open /etc/kubernetes/pki/key: input/output error"

// TestLessKnowledge hides each fact of each node. A check may become unknown then, but must not fail.
func TestLessKnowledge(t *testing.T) {
	t.Parallel()
	for i := range restored() {
		for _, path := range errorFields(reflect.TypeFor[Facts](), "") {
			facts := restored()
			hide(reflect.ValueOf(&facts[i]).Elem(), path)
			report := Evaluate(facts, Scope{})
			if failed := report.names(Failed); len(failed) > 0 {
				t.Errorf("without %s of cp%d: %v: %+v", path, i+1, failed, report.Results)
			}
			if len(report.names(Unknown)) == 0 && path != "API.DataDirError" && !strings.HasPrefix(path, "API.") { // another API server has the same
				t.Errorf("without %s of cp%d, all is said to be well", path, i+1)
			}
		}
	}
}

// errorFields returns the error fields. Each of them explains why other fields of the same struct are
// unknown.
func errorFields(t reflect.Type, prefix string) (paths []string) {
	for i := range t.NumField() {
		switch f := t.Field(i); {
		case strings.HasSuffix(f.Name, "Error"):
			paths = append(paths, prefix+f.Name)
		case f.Type.Kind() == reflect.Struct && f.Type.PkgPath() == t.PkgPath():
			paths = append(paths, errorFields(f.Type, prefix+f.Name+".")...)
		}
	}
	return paths
}

// hide sets an error, and clears the fields that it explains: those with the same prefix, or all other
// fields of the struct.
func hide(v reflect.Value, path string) {
	for part, rest, more := strings.Cut(path, "."); more; part, rest, more = strings.Cut(rest, ".") {
		v, path = v.FieldByName(part), rest
	}
	about := strings.TrimSuffix(path, "Error")
	cleared := map[string][]string{"Nodes": {"Nodes", "Kubelets"}}[about]
	if cleared == nil {
		cleared = []string{about}
	}
	for i := range v.NumField() {
		if name := v.Type().Field(i).Name; about == "" && name != "Node" && name != "Time" || slices.Contains(cleared, name) {
			v.Field(i).SetZero()
		}
	}
	v.FieldByName(path).SetString(fmt.Sprint(ours))
}
