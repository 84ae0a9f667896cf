//go:build integration

package cluster

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// past has the disks and backups of a real cluster with two histories. In the first one, m3 has fallen behind. Then all members
// were restored by hand from the early backup. This has kept their IDs, and the second history ends at a lower revision.
type past struct {
	*fleettest.Plane
	m             []*etcdtest.Member
	first, second [3]string // data directories
	early, late   string    // backups of the first and the second history
	copied        string    // a new copy of early
}

// The ages of the events in a past.
const (
	created   = 100 * time.Hour
	earlyAge  = 5 * time.Hour
	firstEnd  = 4 * time.Hour
	restoreAt = 3 * time.Hour
	lateAge   = 2 * time.Hour
	secondEnd = time.Hour
)

func newPast(t *testing.T) *past {
	t.Helper()
	p := &past{Plane: withKubelets(t)}
	p.m = p.Cluster.Members
	p.publishCA(t)
	p.early = backupOf(t, p.Plane)
	p.Put(t, 5)
	p.Cluster.CatchUp(t)
	p.m[2].Stop(t)
	p.m[0].Ready(t)
	p.Put(t, 30)
	p.put(t, "/last", "")
	p.m[1].Ready(t)
	p.Cluster.Stop(t)
	for i, m := range p.m {
		p.first[i], _ = m.Copy(t)
		p.Destroy(t, i)
		p.restoreByHand(t, i, p.Cluster.InitialCluster())
	}
	p.Cluster.Start(t)
	p.Put(t, 10)
	p.late = backupOf(t, p.Plane)
	p.Put(t, 5)
	p.Cluster.CatchUp(t)
	p.Cluster.Stop(t)
	for i, m := range p.m {
		p.second[i], _ = m.Copy(t)
	}
	p.copied = filepath.Join(t.TempDir(), "copied.db")
	early, err := os.ReadFile(p.early)
	kit.Must(t, err)
	kit.Must(t, os.WriteFile(p.copied, early, 0o600))
	age(t, p.early, earlyAge)
	age(t, p.late, lateAge)
	return p
}

func (p *past) put(t *testing.T, key, value string) {
	t.Helper()
	_, err := p.m[0].Client(t).Put(t.Context(), key, value)
	kit.Must(t, err)
}

// publishCA stores the objects that identify a Kubernetes cluster. etcd's CA stands in for that of Kubernetes.
func (p *past) publishCA(t *testing.T) {
	t.Helper()
	ca, err := os.ReadFile(p.pki("etcd/ca.crt"))
	kit.Must(t, err)
	raw, err := (&corev1.ConfigMap{Data: map[string]string{"ca.crt": string(ca)}}).Marshal()
	kit.Must(t, err)
	stored, err := (&runtime.Unknown{Raw: raw}).Marshal()
	kit.Must(t, err)
	p.put(t, "/registry/configmaps/kube-system/kube-root-ca.crt", "k8s\x00"+string(stored))
	p.put(t, "/registry/namespaces/kube-system", `{"metadata":{"uid":"1"}}`)
	p.put(t, "/registry/deployments/default/web", "{}")
}

func (p *past) pki(file string) string {
	return filepath.Join(p.Nodes[0].Root, "etc/kubernetes/pki", file)
}

// trust installs a certificate as the CA of Kubernetes on the first node.
func (p *past) trust(t *testing.T, file string) {
	t.Helper()
	ca, err := os.ReadFile(file)
	kit.Must(t, err)
	kit.Must(t, os.WriteFile(p.pki("ca.crt"), ca, 0o600))
}

func (p *past) restoreByHand(t *testing.T, i int, members string) {
	t.Helper()
	m := p.m[i]
	p.etcdutlRestore(t, m.DataDir, "--name", m.Name, "--initial-cluster", members, "--initial-advertise-peer-urls", m.PeerURL)
}

func (p *past) etcdutlRestore(t *testing.T, dir string, flags ...string) {
	t.Helper()
	args := append([]string{"snapshot", "restore", p.early, "--data-dir", dir}, flags...)
	if out, err := exec.Command(etcdtest.Binary(t, etcdtest.V37, "etcdutl"), args...).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}

// zeroHeader overwrites the two meta pages of a database.
func zeroHeader(t *testing.T, path string) {
	t.Helper()
	db, err := os.ReadFile(path)
	kit.Must(t, err)
	clear(db[:2*os.Getpagesize()])
	kit.Must(t, os.WriteFile(path, db, 0o600))
}

// reset stops all members, and removes all their directories.
func (p *past) reset(t *testing.T) {
	t.Helper()
	p.Cluster.Kill(t)
	p.trust(t, p.pki("etcd/ca.crt"))
	for _, m := range p.m {
		dirs, err := filepath.Glob(m.DataDir + "*")
		kit.Must(t, err)
		for _, dir := range dirs {
			kit.Must(t, os.RemoveAll(dir))
		}
		kit.Must(t, os.Mkdir(m.DataDir, 0o700))
	}
}

// befall lets something happen to the disk of a member.
func (p *past) befall(t *testing.T, i int, event string) {
	t.Helper()
	m := p.m[i]
	place := func(from, suffix string, began, written time.Duration) {
		dir := m.DataDir + suffix
		kit.Must(t, os.CopyFS(dir, os.DirFS(from)))
		age(t, filepath.Join(dir, "member"), began)
		age(t, datadir.DBPath(dir), written)
	}
	switch event {
	case "first":
		place(p.first[i], "", created, firstEnd)
	case "second":
		place(p.second[i], "", restoreAt, secondEnd)
	case "first.old":
		place(p.first[i], ".old", created, firstEnd)
	case "member.bak":
		place(p.first[i], "", created, firstEnd)
		kit.Must(t, os.Rename(filepath.Join(m.DataDir, "member"), filepath.Join(m.DataDir, "member.bak")))
	case "bad-member.bak":
		place(p.first[i], "", created, firstEnd)
		zeroHeader(t, datadir.DBPath(m.DataDir))
		kit.Must(t, os.Rename(filepath.Join(m.DataDir, "member"), filepath.Join(m.DataDir, "member.bak")))
	case "abandoned.old":
		place(p.first[i], ".old", created, created/2)
	case "second.new":
		place(p.second[i], ".new", restoreAt, secondEnd)
	case "half-restored":
		p.etcdutlRestore(t, m.DataDir+"-from-backup")
	case "restored-alone":
		p.restoreByHand(t, i, m.Name+"="+m.PeerURL)
	case "no-dir":
		kit.Must(t, os.Remove(m.DataDir))
	case "no-db":
		eraseDatabase(t, m)
	case "no-log":
		kit.Must(t, os.RemoveAll(datadir.WALDir(m.DataDir)))
	case "bad-log":
		segment := filepath.Join(datadir.WALDir(m.DataDir), filepath.Base(m.OldestSegment(t)))
		log, err := os.ReadFile(segment)
		kit.Must(t, err)
		log[bytes.LastIndex(log, []byte("/registry/pods/"))] = 'X'
		kit.Must(t, os.WriteFile(segment, log, 0o600))
	case "other-ca":
		p.trust(t, etcdtest.NewTLS(t).CA())
	case "recent": // otherwise its last write precedes the copies that this test has made for the other members
		age(t, datadir.DBPath(m.DataDir), 0)
	case "runs":
		m.Start(t)
	case "was-forced":
		m.Args = []string{"--force-new-cluster"}
		m.Start(t)
		m.Ready(t)
		p.Put(t, 50) // it overtakes the other logs
		m.Stop(t)
		m.Args = nil
	case "forced-meanwhile": // it would end the other members, because it rejects them as removed
		p.Cluster.Stop(t)
		p.befall(t, i, "was-forced")
		p.m[0].Start(t)
		p.m[1].Start(t)
		p.m[0].Ready(t)
		p.m[1].Ready(t)
		p.Put(t, 100) // the quorum overtakes it
	case "removed":
		p.m[0].Ready(t)
		p.m[1].Ready(t)
		p.Cluster.Remove(t, m)
		p.Cluster.Stop(t) // the databases get the change
		p.m[0].Start(t)
		p.m[1].Start(t)
	default:
		t.Fatalf("unknown event %q", event)
	}
}

// arrange creates an outage from the events of each member, which commas separate.
func (p *past) arrange(t *testing.T, outage string) {
	t.Helper()
	p.reset(t)
	for i, events := range strings.Split(outage, ",") {
		for event := range strings.FieldsSeq(events) {
			p.befall(t, i, event)
		}
	}
	for _, m := range p.m {
		if m.Running() {
			m.Ready(t)
		}
	}
}

// screen returns the screen of recover without the plan, which only a real node can make.
func (p *past) screen(t *testing.T, backup string) *screen {
	t.Helper()
	return p.screenOf(t, remedy.Choose(p.Survey(t), backup != ""), backup)
}

func (p *past) screenOf(t *testing.T, chosen *remedy.Remedy, backup string) *screen {
	t.Helper()
	o, _ := saver(t, "")
	if !chosen.Kind.Acts() {
		t.Fatalf("no remedy: %+v", chosen.Plane.Verdict)
	}
	s := (&recovering{RecoverOptions: &RecoverOptions{ClusterOptions: o.ClusterOptions}}).newScreen(chosen)
	if chosen.Kind == remedy.Restore {
		search := &remedy.Search{Remedy: chosen, Fleet: cli.Fleet(&o.ClusterOptions, p.All()), Argument: backup}
		defer search.Close(t.Context())
		_, err := search.Best(t.Context())
		kit.Must(t, err)
		s.setSource(search)
	}
	return s
}

// summary returns the source or the rejoining members, the risks, and the data that is set aside. The screen has to show these.
func (p *past) summary(t *testing.T, s *screen) string {
	t.Helper()
	text := "rejoin " + strings.Join(s.Members, " ")
	if s.Source != nil {
		text = s.Source.Name
	}
	text += fmt.Sprint(" ", s.Risks)
	shown := strings.Join(strings.Fields(s.Words()), "")
	for _, a := range s.SetAside {
		text += fmt.Sprintf(", %s %s", a.Name, cmp.Or(a.Risk, "given up"))
		matters := a.Risk != "" || a.Revision > s.kept()
		if strings.Contains(shown, a.Name+"(") != matters || a.Risk != "" && strings.HasPrefix(s.Loses, "no") {
			t.Errorf("the screen hides %s, or shows it needlessly:\n%s", a.Name, s.Words())
		}
	}
	return strings.NewReplacer(p.early, "early", p.late, "late", "/var/lib/", "").Replace(text)
}

// TestSetAside puts the data of both histories into each place from which recover takes data, or in which it leaves data behind.
func TestSetAside(t *testing.T) {
	t.Parallel()
	p := newPast(t)
	for _, c := range []struct{ outage, backup, want string }{
		{"first bad-log,, first", "", "m1 [loss unproven]"},
		{"first no-log,, first", "", "m1 [repair loss unproven]"},
		{"first bad-log,, first no-db", p.early, "m1 [repair loss unproven other-source]"},
		{", first no-db, first no-db", p.early, "m2 [repair unproven other-source]"},
		{"first no-db,,", p.late, "late [backup loss], m1 loss"},
		{"first.old,, first", "", "m1:etcd.old [backup]"},

		{"first runs, first runs, first no-db", "", "rejoin m3 []"},
		{"first runs, first runs, first bad-log first.old", "", "rejoin m3 []"},
		{"first runs, first runs, first no-db removed", "", "rejoin m3 []"},
		{"first runs, first runs, first removed recent", "", "rejoin m3 []"},
		{"first runs, first runs, first removed forced-meanwhile", "", "rejoin m3 [divergent], m3 divergent"},
		{"first no-db,, first was-forced runs", "", "rejoin m1 m2 [divergent], m1 divergent"},
		{"restored-alone runs, first no-db,", "", "rejoin m2 m3 [divergent], m2 divergent"},
		{"first no-db, second runs, second runs", "", "rejoin m1 [divergent], m1 divergent"},
		{"second runs, second runs, first bad-log", "", "rejoin m3 [divergent], m3 divergent"},
		{"first.old, second runs, second runs", "", "rejoin m1 [divergent], m1:etcd.old divergent"},
		{"abandoned.old, second runs, second runs", "", "rejoin m1 [], m1:etcd.old given up"},

		{"first.old no-dir,,", p.early, "m1:etcd.old [backup other-source]"},
		{"first.old,,", p.late, "late [backup divergent], m1:etcd.old divergent"},
		{"abandoned.old,,", p.late, "late [backup divergent], m1:etcd.old divergent"}, // only its file dates the backup
		{"first.old,,", p.copied, "m1:etcd.old [backup other-source]"},
		{"abandoned.old,,", p.copied, "m1:etcd.old [backup other-source]"},
		{"abandoned.old second.new,,", "", "m1:etcd.new [backup], m1:etcd.old given up"},
		{"first.old, second,", "", "m2 [unproven divergent], m1:etcd.old divergent"},
		{"member.bak,,", "", "m1:etcd/member.bak [backup]"},
		{"member.bak,,", p.early, "m1:etcd/member.bak [backup other-source]"},
		{"bad-member.bak,,", "", "m1:etcd/member.bak [backup repair]"},
		{"half-restored,,", p.early, "early [backup]"},
		{", second,", p.early, "m2 [unproven other-source]"},

		{"other-ca,,", p.late, "late [backup divergent]"},
		{"other-ca member.bak,,", p.early, "early [backup divergent loss], m1:etcd/member.bak loss"},
		{"other-ca first.old,,", "", "m1:etcd.old [backup divergent]"},
	} {
		t.Run(c.outage, func(t *testing.T) {
			p.arrange(t, c.outage)
			s := p.screen(t, c.backup)
			if got := p.summary(t, s); got != c.want {
				t.Errorf("got %s, want %s\n%s", got, c.want, s.Words())
			}
		})
	}
	t.Run("unused backup of another CA", p.unusedBackup)
	t.Run("replaced directory", p.replaced)
	t.Run("guessed directory", p.guessed) // last, because it removes a manifest
}

// unusedBackup names a backup to a healthy cluster, whose node has the CA of that backup or another one.
func (p *past) unusedBackup(t *testing.T) {
	for event, want := range map[string]bool{"": false, "other-ca": true} {
		p.arrange(t, "first runs "+event+", first runs, first runs")
		r := newRecovering(t, p.early)
		r.given = openSource(t, p.early)
		r.local = &topology.Snapshot{Path: p.early}
		r.addAdvice(t.Context(), p.Survey(t))
		if got := slices.ContainsFunc(r.report.Problems, func(f topology.Finding) bool { return f.Kind == backupOfOtherCA }); got != want {
			t.Errorf("%q: %+v", event, r.report.Problems)
		}
	}
}

// replaced loses the data after a restore, so that its old data is the newest. That data is only the source without a backup.
func (p *past) replaced(t *testing.T) {
	p.arrange(t, "first.old,,")
	for backup, want := range map[string]string{"": "m1:etcd.old [backup]", p.early: "early [backup], m1:etcd.old given up"} {
		chosen := remedy.Choose(p.Survey(t), backup != "")
		chosen.Plane.Nodes[0].Report.Data.Others[0].Replaced = true
		s := p.screenOf(t, chosen, backup)
		if got := p.summary(t, s); got != want || strings.Contains(s.Words(), "REPLACED") != (backup == "") {
			t.Errorf("got %s, want %s\n%s", got, want, s.Words())
		}
	}
}

// guessed stops a restore by hand halfway: the manifest is aside, and the old snapshot is next to the intact data.
func (p *past) guessed(t *testing.T) {
	p.arrange(t, "first half-restored,, first")
	kit.Must(t, os.Remove(filepath.Join(p.Nodes[0].Root, "etc/kubernetes/manifests/etcd.yaml")))
	if message := p.Survey(t).Verdict.Message; strings.Contains(message, "nothing") || !strings.Contains(message, "etcd-from-backup") {
		t.Errorf("the verdict makes a promise, or hides a directory: %s", message)
	}
	if _, err := saveFrom(t, p.Plane, ""); !errors.Is(err, salvage.ErrNoMajority) {
		t.Errorf("save has guessed: %v", err)
	}
	saved, err := saveFrom(t, p.Plane, "include")
	kit.Must(t, err)
	if s := saved.Saved; s.Complete || s.Salvage.Doubt == "" || s.Salvage.Dir != "/var/lib/etcd" {
		t.Errorf("%+v", s.Salvage)
	}
}
