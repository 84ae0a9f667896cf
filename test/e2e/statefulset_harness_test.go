//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/etcdset"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// setUpSets creates the cluster in which several StatefulSets of etcd run. It has the machine for itself.
func setUpSets(t *testing.T) *etcdset.Cluster {
	t.Helper()
	return etcdset.Prepare(t, lab.Up(t, lab.Options{Inhabited: true}), programs())
}

// subtests runs subtests in the order of their calls, a limited number at a time. Unlike t.Parallel, it does not depend on
// -parallel, which counts clusters.
type subtests struct {
	t       *testing.T
	slots   chan struct{}
	running sync.WaitGroup
}

func newSubtests(t *testing.T) *subtests { return &subtests{t: t, slots: make(chan struct{}, 3)} }

func (s *subtests) run(name string, test func(*testing.T)) {
	s.slots <- struct{}{}
	s.running.Go(func() {
		defer func() { <-s.slots }()
		s.t.Run(name, test)
	})
}

// One pod of the layout "scripts" gets data with another cluster ID, as after a restore of only that member. Later, another pod
// loses its volume. Both join again.
func testScriptsDelete(t *testing.T, c *etcdset.Cluster) {
	s := c.Install(t, etcdset.Scripts, nil)
	s.Write(t, 10)
	s.Crash(t, []int{2}, func(volume string) {
		s.Write(t, 1) // the other members have a leader
		data, peers := filepath.Join(volume, "data"), make([]string, etcdset.Members)
		url := func(ordinal int) string { return "http://" + s.Host(ordinal) + ":2380" }
		for ordinal := range peers {
			peers[ordinal] = etcdset.Pod(ordinal) + "=" + url(ordinal)
		}
		c.Lab.Host(t, time.Minute, fmt.Sprintf(`cd %s; mv data old
			%s snapshot restore old/member/snap/db --skip-hash-check --data-dir %s --name etcd-2 --initial-cluster-token other \
				--initial-cluster %s --initial-advertise-peer-urls %s
			chown -R 1001 data`, volume, etcdtest.Binary(t, etcdtest.V36, "etcdutl"), data, strings.Join(peers, ","), url(2)))
	})
	s.RequireWrites(t)
	requireSetupLog(t, s, 2, "deleting the data: the peers reject this member")
	s.LoseVolumes(t, 1)
	s.RequireWrites(t)
}

// The last pod of the layout "oldscripts" stops, and starts again as a new member.
func testOldScriptsRemove(t *testing.T, c *etcdset.Cluster) {
	s := c.Install(t, etcdset.OldScripts, nil)
	s.Write(t, 10)
	s.AwaitRemovable(t)
	s.Scale(t, 2)
	kit.Must(t, lab.Eventually(t.Context(), 2*time.Minute, func(ctx context.Context) error {
		list, err := s.Client().MemberList(ctx)
		if err == nil && len(list.Members) != 2 {
			err = fmt.Errorf("the members are %v", list.Members)
		}
		return err
	}))
	s.Scale(t, 3)
	s.RequireWrites(t)
	requireSetupLog(t, s, 2, "deleting the data: the member was removed")
}

// requireSetupLog checks that the scripts have logged a text before they started etcd.
func requireSetupLog(t *testing.T, s *etcdset.Set, ordinal int, text string) {
	t.Helper()
	lines := regexp.MustCompile(`(?m)^setup: .*`).FindAllString(s.Log(t.Context(), etcdset.Pod(ordinal), 1e5), -1)
	requireText(t, strings.Join(lines, "\n"), text)
}
