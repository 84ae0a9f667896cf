package safety

import (
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// A member that is in the way of a rejoin is only named in a removal if nothing shows that it runs.
func TestNoHintRemovesRunningMember(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		other   Member
		removes bool
	}{
		"a namesake serves":            {Member{Name: "etcd3", Answers: true, Serves: true}, false},
		"a namesake is only reachable": {Member{Name: "etcd3", Listens: true}, false},
		"a namesake is gone":           {Member{Name: "etcd3"}, true},
		"a learner runs":               {Member{Learner: true, Listens: true}, false},
		"a learner is gone":            {Member{Learner: true}, true},
	} {
		tc.other.ID = "b2"
		r := Rejoin{Name: "etcd3", Members: []Member{{ID: "a1", Own: true}, tc.other}, Etcdctl: strings.Clone}
		err := FirstError(append(r.MayRemove(), r.CanJoin()...))
		if next := hint.Of(err); next == "" || strings.Contains(next, "member remove b2") != tc.removes {
			t.Errorf("%s: %v, with the hint %q", name, err, next)
		}
	}
}
