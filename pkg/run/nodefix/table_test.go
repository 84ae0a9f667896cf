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
	for _, a := range allActions() {
		if !slices.ContainsFunc(rows, func(r actions.Row) bool { return r.Do.Traits().Name == a.Traits().Name && !r.ByRecover }) {
			t.Errorf("the action %T has no row in test/e2e/actions", a)
		}
	}
	for _, r := range rows {
		_, unknown := rowNamed(r.Do.Traits().Name)
		isCheck := r.Do.Traits().Name == Preflight{}.Traits().Name
		isComplete := r.Works != "" && len(r.KillWhen) > 0
		if unknown != nil && !r.ByRecover || !isCheck && (r.OnlyPreview || !isComplete) {
			t.Errorf("the row %q needs an action, Works and KillWhen", r.Name())
		}
	}
}
