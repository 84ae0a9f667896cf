//go:build integration

package cluster

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// corruptBackup raises the alarm CORRUPT for the first member, and saves its snapshot as etcdctl does.
func corruptBackup(t *testing.T, p *fleettest.Plane) string {
	t.Helper()
	client := p.Cluster.Members[0].Client(t)
	status, err := client.Status(t.Context(), client.Endpoints()[0])
	kit.Must(t, err)
	alarm := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: status.Header.GetMemberId(), Alarm: pb.AlarmType_CORRUPT}
	_, err = pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(t.Context(), alarm)
	kit.Must(t, err)

	stream, err := client.Snapshot(t.Context())
	kit.Must(t, err)
	defer stream.Close()
	content, err := io.ReadAll(stream)
	path := filepath.Join(t.TempDir(), "corrupt.db")
	kit.Must(t, err, os.WriteFile(path, content, 0o600))
	return path
}

// TestCorruptBackup checks which backup recover chooses, and that each plan needs the user's consent to the alarm.
func TestCorruptBackup(t *testing.T) {
	t.Parallel()
	p := withKubelets(t)
	p.Put(t, 10)
	sound := backupOf(t, p)
	p.Put(t, 10)
	corrupt := corruptBackup(t, p)
	p.Cluster.Kill(t)
	for i := range p.Nodes {
		p.Destroy(t, i)
	}

	for _, c := range []struct{ argument, archive, want string }{
		{sound, corrupt, sound},
		{"", corrupt, "archive"},
		{corrupt, sound, corrupt},
	} {
		o, _ := saver(t, "")
		plane := p.Survey(t)
		plane.Nodes[0].Report.Archive = "archive"
		s := &remedy.Search{Remedy: &remedy.Remedy{Plane: plane}, Fleet: cli.Fleet(&o.ClusterOptions, p.All()), Archives: archived(c.archive), Argument: c.argument}
		from, err := s.Best(t.Context())
		kit.Must(t, err)
		if from.Name != c.want {
			t.Errorf("%+v: got %s", c, from.Name)
		}
		s.Close(t.Context())
	}

	for allowed, want := range map[bool]error{false: soundness.ErrAlarm, true: nil} {
		source := clusterrestore.NewSource(snapshot.Input{Path: corrupt, AllowCorrupt: allowed}, nil)
		defer source.Close()
		kit.Must(t, source.Open(t.Context(), nil))
		decided, err := noderestore.Decide(t.Context(), &source.Input, noderestore.Basis{InitialCluster: "m1=https://127.0.0.1:2380", Now: time.Now()})
		if !errors.Is(err, want) || !errors.Is(source.CheckSound(), want) {
			t.Fatalf("allowed %v: %v, and %v", allowed, err, source.CheckSound())
		}
		if !allowed {
			continue
		}

		plan := &clusterrestore.Plan{Decision: decided.Decision}
		if stored := clusterrestore.NewSource(snapshot.Input{Path: corrupt}, plan); !stored.Input.AllowCorrupt {
			t.Error("the plan does not record the consent")
		}
		chosen := &remedy.Remedy{Plane: p.Survey(t), Source: &remedy.Source{Backup: true}}
		s := &screen{Source: chosen.Source}
		s.setPlan(clusterPlanReport{plan: plan}, chosen, cli.NewOptions().Hints())
		if !slices.Contains(s.Risks, remedy.Corrupt) {
			t.Errorf("recover has the risks %v", s.Risks)
		}
	}
}
