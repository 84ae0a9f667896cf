package object

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/kube/undo"
)

// TestUndoSummary checks that the text does not grow with the plan, and still shows a rare failure and a rare note.
func TestUndoSummary(t *testing.T) {
	t.Parallel()
	for _, n := range []int{mostObjects, mostObjects + 1, 15_000} {
		r := &undoReport{DryRun: true}
		for i := range n - 2 {
			f := undoFact{Action: undo.Create, Resource: "pods", Name: fmt.Sprint(i)}
			if i > mostObjects {
				f.Notes, r.Commands = []string{f.Name}, append(r.Commands, f.Name)
			}
			r.Objects = append(r.Objects, f)
		}
		r.Objects = append(r.Objects, undoFact{Action: undo.Create, Resource: "secrets", Notes: []string{"a new token"}},
			undoFact{Action: undo.Fail, Resource: "pods", Reason: "refused"})
		text := r.Words()
		if strings.Count(text, "\n") > 40 || !strings.Contains(text, "a new token") || !strings.Contains(text, "refused") ||
			strings.Contains(text, "+ pods/0\n") != (n == mostObjects) {
			t.Errorf("%d objects:\n%s", n, text)
		}
	}
}
