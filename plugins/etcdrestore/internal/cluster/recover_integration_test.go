//go:build integration

package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// archived is an archive whose newest state is a snapshot file. Without a file, it cannot be read.
type archived string

func (a archived) File(context.Context, string) (string, error) { return string(a), nil }

func (a archived) End(ctx context.Context, _ string) (int64, time.Time, error) {
	s := fleet.ReadSnapshots(ctx, string(a))[0]
	return s.Revision, s.Time, s.Err
}

// TestBestSource lets a real cluster decay, and offers each combination of an old and a new backup.
func TestBestSource(t *testing.T) {
	t.Parallel()
	p := fleettest.NewPlane(t)
	p.Put(t, 10)
	old := backupOf(t, p)
	p.Put(t, 10)
	members := p.Cluster.Members
	_, err := members[0].Client(t).Get(t.Context(), "any") // it has applied all writes
	kit.Must(t, err)
	members[0].Stop(t) // it lacks the next writes
	_, err = members[1].Client(t).Put(t.Context(), "last", "value")
	kit.Must(t, err)
	recent := backupOf(t, p)
	members[1].Kill(t)
	members[2].Kill(t)
	names := strings.NewReplacer(old, "old", recent, "recent")
	best := func(argument, archive, want string) {
		t.Helper()
		o, _ := saver(t, "")
		plane := p.Survey(t)
		if archive != "" {
			plane.Nodes[0].Report.Archive = "archive"
		}
		s := &remedy.Search{Remedy: &remedy.Remedy{Plane: plane}, Fleet: cli.Fleet(&o.ClusterOptions, p.All()), Archives: archived(archive), Argument: argument}
		from, err := s.Best(t.Context())
		got := fmt.Sprint(err)
		if err == nil {
			got = names.Replace(fmt.Sprint(from.Name, "+", from.Base, s.Consents()))
		}
		if !strings.Contains(got, want) {
			t.Errorf("argument %q, archive %q: got %s, want %s; %q", names.Replace(argument), names.Replace(archive), got, want, s.Passed)
		}
		if argument != "" && slices.ContainsFunc(s.Older, func(text string) bool { return strings.HasPrefix(text, argument) }) {
			t.Errorf("it is only a detail that the argument is not used: %q", s.Older)
		}
		if err == nil && slices.ContainsFunc(s.Passed, func(text string) bool { return strings.HasPrefix(text, from.Base+" has revision") }) {
			t.Errorf("the base is said to be unused: %q", s.Passed)
		}
		s.Close(t.Context())
		p.CheckClean(t)
	}
	best("", "", "+[]")
	best(recent, "", "+[other-source]")

	p.Destroy(t, 1)
	p.Destroy(t, 2)
	best("", "unreadable", "m1+[unproven]")
	best(old, old, "m1+[unproven other-source]")
	best(recent, "", "recent+[backup]")
	best(old, recent, "archive+[backup other-source]")

	eraseDatabase(t, members[0])
	best(old, "", "m1+old[repair unproven other-source]")
	best("", recent, "archive+[backup]")

	p.Destroy(t, 0)
	best(recent, old, "recent+[backup]")
	best(old, "unreadable", "old+[backup]")
	best("", "unreadable", "no such file")
	best("", "", "no backup is known")
}
