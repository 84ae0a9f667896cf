package nodefix

import (
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/actions"
)

// TestActions only tests the actions that have a row in its table.
func TestEachActionHasRow(t *testing.T) {
	t.Parallel()
	rows := actions.Table()
	for kind := range table() {
		if !slices.ContainsFunc(rows, func(r actions.Row) bool { return r.Kind == kind && !r.ByRecover }) {
			t.Errorf("the action %q has no row in test/e2e/actions", kind)
		}
	}
	for _, r := range rows {
		isComplete := r.Works != "" && len(r.KillWhen) > 0
		if !Knows(r.Kind) && !r.ByRecover || r.Kind != Preflight && (r.OnlyPreview || !isComplete) {
			t.Errorf("the row %q needs an action, Works and KillWhen", r.Name())
		}
	}
}
