package etcdtest

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// essential contains, by package, the tests that use etcd 3.7 in a short run, too. They save, restore, salvage and
// archive, also on the PVCs of a StatefulSet. "make test" only has time for a few.
var essential = map[string][]string{
	"pkg/backup/archiver":    {"TestEveryMomentHasTheHashOfTheServer"},
	"pkg/backup/drill":       {"TestDrill"},
	"pkg/run/nodevolume":     {"TestRestore", "TestCopy"},
	"pkg/cluster/setrestore": {"TestStatefulSetRefusals", "TestRollbackAfterFailure"},
	"test/integration": {
		"TestGoesOnAsBefore", "TestCompact", "TestCopiedDatabase", "TestRevisionProof",
		"TestRunbookQuorumLost", "TestRunbookAllMembersDead", "TestRunbookNothingBackedUp",
	},
}

// isEssential reports whether t is one of these tests or their subtests. It is also true within [Run], with which
// tests create shared data after they have called [Binary] themselves.
func isEssential(t T) bool {
	test, ok := t.(testing.TB)
	if !ok {
		return true
	}
	name, _, _ := strings.Cut(test.Name(), "/")
	dir, err := os.Getwd()
	must(t, err)
	for pkg, names := range essential {
		if strings.HasSuffix(dir, "/"+pkg) {
			return slices.Contains(names, name)
		}
	}
	return false
}
