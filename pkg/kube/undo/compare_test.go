package undo

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Without its key, only the metadata of the live Secret can show that there is nothing to restore.
func TestCompareUndecodable(t *testing.T) {
	t.Parallel()
	now := metav1.Now()
	for name, tc := range map[string]struct {
		needed  bool
		version string // of the live object; the snapshot has version 1
		deleted *metav1.Time
		want    Action
	}{
		"unchanged":                             {false, "1", nil, Same},
		"changed":                               {false, "2", nil, Fail},
		"being deleted":                         {false, "2", &now, Fail},
		"being deleted in the snapshot already": {false, "1", &now, Same},
		"an unchanged dependency":               {true, "1", nil, Same},
		"a changed dependency":                  {true, "2", nil, Same},
		"a dependency that is being deleted":    {true, "2", &now, Fail},
	} {
		live := object("v1", "Secret", map[string]any{"name": "login", "resourceVersion": tc.version})
		live.SetDeletionTimestamp(tc.deleted)
		i := &Item{Action: Fail, Needed: tc.needed, mod: "1", live: live}
		i.compareUndecodable()
		if i.Action != tc.want {
			t.Errorf("%s: the action is %s, want %s", name, i.Action, tc.want)
		}
	}
}
