package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"
)

// limit is the time that a part may take.
const limit = 44 * time.Minute

// projectParts returns the parts of this project, in the order in which they start. A test belongs to the first part that
// selects it. The last part of each list selects all remaining tests, so a new test needs no entry here. The end-to-end
// tests come first, because they would leave the processors idle at the end.
func projectParts(ctx context.Context, root string) ([]part, error) {
	tests, err := findTests(ctx, root, "e2e", "release", "stores")
	if err != nil {
		return nil, err
	}
	parts, err := divide(slices.Concat(e2eParts(), []part{storesPart(), releasePart()}, packageParts()), tests)
	if err != nil {
		return nil, err
	}
	// The race detector repeats some of these tests.
	racing, err := output(ctx, root, "make", "--silent", "--no-print-directory", "race-packages")
	if err != nil {
		return nil, err
	}
	race := racePart("race", strings.Fields(racing)...)
	tests = slices.DeleteFunc(tests, func(t test) bool { return !race.selects(t) })
	raceParts, err := divide([]part{racePart("race-transport", "./pkg/link/..."), race}, tests)
	if err != nil {
		return nil, err
	}
	return append(parts, raceParts...), nil
}

// environment returns the variables of all parts, followed by more. It clears the variables that would change what a
// test proves, because the result is remembered for the commit.
func environment(more ...string) []string {
	return append([]string{
		"TEST_FULL=", "TEST_TURNS=", "SALVAGE_ROUNDS=", "SIMULATION=", "LIFE=", "UPDATE_GOLDEN=",
		"E2E_FULL=", "E2E_KEEP=", "E2E_REUSE=", "E2E_PLUGIN=", "KUBERNETES=", "ETCD=",
		"OUTAGE_CASES=", "OUTAGE_TIME=", "OUTAGE_PROGRAM=", "OUTAGE_KEEP=",
	}, more...)
}

// packageParts returns the parts for the tests without a build tag.
func packageParts() []part {
	parts := []part{
		{name: "faults-syscalls", packages: []string{"./test/faults"}, names: []string{"TestFaults"}},
		{name: "faults-requests", packages: []string{"./test/faults"}, names: []string{"TestRequests"}},
		{name: "faults", packages: []string{"./test/faults"}},
		{name: "salvage", packages: []string{"./test/integration/salvage"}},
		{name: "damage-stale", packages: []string{"./pkg/salvage"}, names: []string{"TestStaleTops"}},
		{name: "damage-cuts", packages: []string{"./pkg/salvage"}, names: []string{"TestPowerCut"}},
		{name: "damage-disks", packages: []string{"./pkg/salvage"}, names: []string{"TestDiskFailure"}},
		{name: "damage-buckets", packages: []string{"./pkg/salvage"}, names: []string{"TestTornBuckets"}},
		{name: "damage", packages: []string{"./pkg/salvage"}},
		{name: "archive", packages: []string{"./pkg/archive"}},
		{name: "archiver", packages: []string{"./pkg/backup/archiver"}},
		{name: "noderestore", packages: []string{"./pkg/run/noderestore"}},
		{name: "plugins", packages: []string{"./plugins/..."}},
		{name: "integration", packages: []string{"./test/..."}},
		{name: "packages"},
	}
	for i := range parts {
		p := &parts[i]
		p.limit, p.env = limit, environment("TEST_FULL=1", "SALVAGE_ROUNDS=20")
		p.flags = []string{"-p", fmt.Sprint(2 * runtime.NumCPU())} // tests wait for their servers more than they compute
		if strings.HasPrefix(p.name, "faults") || p.name == "noderestore" {
			p.flags = append(p.flags, "-parallel", fmt.Sprint(2*runtime.NumCPU())) // many of their cases wait for a timeout
		}
		p.before = "make servers"
		if p.name == "integration" {
			p.before += " needs-lab" // test/integration/errormessages runs programs of Kubernetes
		}
	}
	return parts
}

// racePart returns a part for the race detector. It takes samples, because the detector makes tests much slower.
func racePart(name string, packages ...string) part {
	return part{name: name, packages: packages, race: true, limit: limit, env: environment("CGO_ENABLED=1"), before: "make servers"}
}

// storesPart returns the part for real S3 servers of other makers, which its tests install.
func storesPart() part {
	return part{name: "stores", tag: "stores", limit: limit, env: environment(), before: "make servers"}
}

func releasePart() part {
	return part{name: "release", tag: "release", limit: limit, env: environment(), path: "bin/tools", before: "make release-tools"}
}

// e2eParts returns the parts for the end-to-end tests. The named tests have small clusters, three of which run
// simultaneously. Each other test is a part of its own.
func e2eParts() []part {
	parts := []part{
		{name: "e2e-restore", names: []string{
			"TestRestore", "TestHarness", "TestObstacles", "TestCrashLoop", "TestSystemd", "TestPod",
			"TestPodFollowsLinks", "TestPowerLoss", "TestSnapshotArrivesLater", "TestIPv6", "TestAPIServer",
		}},
		{name: "e2e-places", names: []string{
			"TestMountPoint", "TestCustomDataDir", "TestDisguisedManifest", "TestBarrier", "TestBarrierInMountPoint",
			"TestUpgradePatched",
		}},
		{name: "e2e-objects", names: []string{
			"TestArchive", "TestArchiveRotatedKey", "TestPreparations", "TestObjects", "TestEncryption", "TestJoinedSince",
			"TestRebuildByHand", "TestArchiveSurvivesItsUse", "TestArchiveUnmountedDisk", "TestAddressChanged", "TestRecoverFiles", "TestSize",
		}},
		{name: "e2e-status", names: []string{
			"TestNodeStatus", "TestCertificates", "TestAdviceWhenFull", "TestAdviceWithoutRoom", "TestAdviceWithArchive", "TestAdviceOnOneNode", "TestAdviceOnCauses",
			"TestUnits", "TestEtcdHosts", "TestRecoverActs", "TestRecoverActsOnUnit",
		}},
		{name: "e2e-variants", names: []string{
			"TestAllUnits", "TestUnitsInDocker",
			"TestEtcdHostsInUnits", "TestEtcdHostsInDocker", "TestEtcdHostsWithEvents", "TestChainInUnits", "TestEventsMemberInPod",
		}},
		{name: "e2e-layouts", names: []string{"TestLayoutsStacked", "TestLayoutsEtcdHosts", "TestLayoutsUnits", "TestLayoutsPlain"}},
		{name: "e2e-installers", names: []string{"TestInstallers", "TestMinikube"}},
		{name: "e2e-undo", names: []string{"TestUndoAnything", "TestUndoCases", "TestRoles"}},
		{name: "e2e-released", names: []string{"TestReleased", "TestUpgradedArchivers"}},
		{
			name: "e2e", each: true, names: []string{"TestDowngrade", "TestDowngradeFails", "TestInhabitedDowngrade"},
			before: " && KUBERNETES=1.36 test/lab/lab build --inhabited",
		},
		{name: "e2e", each: true, split: map[string][]string{
			"TestCluster": {"killed/workstation", "killed", "cut", "fails"},
		}},
	}
	for i := range parts {
		p := &parts[i]
		// TEST_FULL=1 would make TestFaults restore a cluster once for each of its system calls.
		p.tag, p.limit, p.env = "e2e", limit, environment("E2E_FULL=1", "LAB_NUMBER=100")
		p.labs, p.flags = true, []string{"-parallel", cmp.Or(os.Getenv("E2E_PARALLEL"), "3")}
		p.before, p.after = "make needs-lab"+p.before, destroyLabs
	}
	return parts
}

// destroyLabs is a script that deletes the clusters of tests that were killed. It leaves out the labs that a running
// test has reserved, and the numbers below 100, which users and "make e2e" use.
const destroyLabs = `for number in $(seq 100 131); do
	lab=/var/tmp/etcd-restore-lab-$number
	test ! -d $lab/nodes || LAB= LAB_NUMBER=$number flock --nonblock --conflict-exit-code 0 $lab.reserved test/lab/lab destroy || exit
done`
