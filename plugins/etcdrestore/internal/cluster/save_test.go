package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/newfile"
	"github.com/etcd-restore/etcd-restore/pkg/salvage"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/pkg/transport/local"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/plugins/internal/progress"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// rooted is a node in a directory of this machine.
type rooted struct {
	transport.Node
	root, state string
	before      func(args []string) // called before each command; may be nil
}

func (r *rooted) Run(ctx context.Context, c transport.Command) error {
	if r.before != nil {
		r.before(c.Args)
	}
	c.Args = slices.Insert(slices.Clone(c.Args), 2, "--rootfs", r.root, "--state-dir", r.state)
	return r.Node.Run(ctx, c)
}

// plane is a control plane in directories, with real members.
type plane struct {
	nodes   []*rooted
	cluster *etcdtest.Cluster
}

func newTestPlane(t *testing.T) *plane {
	t.Helper()
	program, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	first := nodetest.New(t)
	p := &plane{cluster: etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37, Size: 3, TLS: first.TLS(t)})}
	for i, m := range p.cluster.Members {
		n := first
		if i > 0 {
			n = nodetest.New(t)
			if err := os.CopyFS(n.PKI(""), os.DirFS(first.PKI(""))); err != nil {
				t.Fatal(err)
			}
		}
		n.Host(t, p.cluster, m)
		p.nodes = append(p.nodes, &rooted{Node: local.New("host"+fmt.Sprint(i+1), program), root: n.Root, state: filepath.Join(t.TempDir(), "state")})
	}
	p.cluster.Start(t)
	return p
}

func (p *plane) put(t *testing.T, n int) (revision int64) {
	t.Helper()
	client := p.cluster.Client(t)
	for i := range n {
		put, err := client.Put(t.Context(), fmt.Sprintf("/registry/pods/%d", i), "value")
		if err != nil {
			t.Fatal(err)
		}
		revision = put.Header.Revision
	}
	return revision
}

func (p *plane) all() *shared.Nodes {
	n := &shared.Nodes{}
	for _, node := range p.nodes {
		n.All = append(n.All, node)
	}
	return n
}

// clean checks that no snapshot is left on any node.
func (p *plane) clean(t *testing.T) {
	t.Helper()
	for _, n := range p.nodes {
		left, err := filepath.Glob(filepath.Join(n.state, "uploads", "*"))
		if err != nil || len(left) > 0 {
			t.Errorf("left: %v %v", left, err)
		}
	}
}

// saver returns the command save and its output.
func saver(t *testing.T, file string) (*SaveOptions, *bytes.Buffer) {
	t.Helper()
	opts := shared.NewOptions()
	opts.Program, opts.Format, opts.Progress = shared.Plugin, shared.JSON, progress.None
	*opts.KubeConfig = filepath.Join(t.TempDir(), "none")
	var out bytes.Buffer
	return &SaveOptions{
		ClusterOptions: shared.ClusterOptions{Options: opts, Streams: shared.Streams{Out: &out, ErrOut: t.Output()}},
		File:           file, Timeout: shared.NodeTimeout,
	}, &out
}

func (p *plane) save(t *testing.T, tail string) (clusterSavedReport, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "s.db")
	o, out := saver(t, file)
	o.Tail = tail
	if err := o.save(t.Context(), p.all()); err != nil {
		if _, statErr := os.Stat(file); statErr == nil {
			t.Errorf("a file after %v", err)
		}
		return clusterSavedReport{}, err
	}
	var r clusterSavedReport
	if err := json.Unmarshal(out.Bytes(), &r); err != nil {
		t.Fatal(err)
	}
	f, err := snapshot.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	report, err := f.Verify(t.Context(), nil)
	if err != nil || !report.OK() || report.Trailer != snapshot.TrailerMatched {
		t.Errorf("%v, %+v", err, report)
	}
	content, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if of := fmt.Sprintf("%x", sha256.Sum256(content)); r.FileSHA256 != of || r.Saved.SHA256 != report.SHA256 {
		t.Errorf("SHA-256 %s of the file and %s of the database, want %s and %s", r.FileSHA256, r.Saved.SHA256, of, report.SHA256)
	}
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v %v", info.Mode(), err)
	}
	return r, nil
}

func (p *plane) look(t *testing.T) *topology.ControlPlane {
	t.Helper()
	o, _ := saver(t, "")
	c, err := survey(t.Context(), &o.ClusterOptions, p.all(), shared.NodeTimeout, topology.Choice{})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// destroy removes the data of a stopped member.
func (p *plane) destroy(t *testing.T, i int) {
	t.Helper()
	if err := os.RemoveAll(filepath.Join(p.cluster.Members[i].DataDir, "member")); err != nil {
		t.Fatal(err)
	}
}

// TestClusterSave saves a cluster while it degrades: all members up, all stopped, one destroyed, two
// destroyed. If the snapshot may be incomplete, the user has to agree.
func TestClusterSave(t *testing.T) {
	t.Parallel()
	p := newTestPlane(t)
	last := p.put(t, 50)

	if v := p.look(t).Verdict; v.Serving != 3 {
		t.Fatalf("%+v", v)
	}
	r, err := p.save(t, "")
	if err != nil || r.Saved.From != shared.FromLive || r.Saved.Revision != last || r.Saved.TotalKey != 50 {
		t.Fatalf("whole: %v %+v", err, r)
	}
	p.clean(t)

	p.cluster.CatchUp(t) // m3 will be the last member with this data
	p.cluster.Kill(t)
	c := p.look(t)
	if s := c.Salvage(); s == nil || !s.Complete || len(s.Nodes) != 3 || c.Highest() < last {
		t.Fatalf("stopped: %+v of %+v", s, c.Verdict)
	}
	p.destroy(t, 1)
	r, err = p.save(t, "")
	if err != nil || r.Saved.From != shared.FromDataDir || r.Saved.Revision != last || !r.Saved.Salvage.Complete {
		t.Fatalf("one destroyed: %v %+v", err, r)
	}
	p.clean(t)

	p.destroy(t, 0)
	_, err = p.save(t, "")
	suggested := regexp.MustCompile(`--tail (\w+)`).FindStringSubmatch(output.HintOf(err))
	if !errors.Is(err, salvage.ErrNoMajority) || suggested == nil {
		t.Fatalf("two destroyed: %v (%s)", err, output.HintOf(err))
	}
	r, err = p.save(t, suggested[1])
	if err != nil || r.Saved.Revision != last || r.Saved.Salvage.Complete || r.Node != p.cluster.Members[2].Name {
		t.Fatalf("two destroyed: %v %+v", err, r)
	}
	p.clean(t)

	p.destroy(t, 2)
	if _, err := p.save(t, string(salvage.TailInclude)); !errors.Is(err, ErrNoSource) {
		t.Errorf("nothing left: %v", err)
	}
}

// TestSaveWhatIsDamaged checks that the suggested flags save the readable part of a damaged log.
func TestSaveWhatIsDamaged(t *testing.T) {
	t.Parallel()
	c, err := topology.New(topologytest.Situation(t, 3, "cp1 damaged, cp2 off, cp3 off, no API"), topology.Choice{})
	if err != nil {
		t.Fatal(err)
	}
	o, _ := saver(t, "")
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	o.AddFlags(flags)
	for range 2 {
		_, err := o.choose(c)
		suggested := regexp.MustCompile(`--(tail \w+|allow-partial)`).FindString(output.HintOf(err))
		if err := flags.Parse(strings.Fields(suggested)); err != nil {
			t.Fatal(err)
		}
	}
	s, err := o.choose(c)
	if want := []string{"--from", "data-dir", "--tail", "include", "--allow-partial"}; err != nil || !slices.Equal(s.args, want) {
		t.Errorf("%v %+v", err, s)
	}
}

// TestClusterSaveLeavesNothing checks that an interrupt or a failure leaves no copy on the node and no
// partial file on this machine.
func TestClusterSaveLeavesNothing(t *testing.T) {
	t.Parallel()
	p := newTestPlane(t)
	p.put(t, 10)
	for name, at := range map[string]string{"while it is fetched": "send", "while it is taken": "save"} {
		file := filepath.Join(t.TempDir(), "s.db")
		o, _ := saver(t, file)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		for _, n := range p.nodes {
			n.before = func(args []string) {
				if args[1] == at {
					cancel()
				}
			}
		}
		if err := o.save(ctx, p.all()); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: %v", name, err)
		}
		p.clean(t)
		if left, _ := filepath.Glob(file + "*"); len(left) > 0 {
			t.Errorf("%s: left %v", name, left)
		}
	}
	for _, n := range p.nodes {
		n.before = nil
	}
	file := filepath.Join(t.TempDir(), "s.db")
	if err := os.WriteFile(file, []byte("mine"), 0o600); err != nil {
		t.Fatal(err)
	}
	o, _ := saver(t, file)
	if err := o.save(t.Context(), p.all()); !errors.Is(err, newfile.ErrExists) {
		t.Errorf("over another file: %v", err)
	}
	if text, err := os.ReadFile(file); err != nil || string(text) != "mine" {
		t.Errorf("it is %q now, %v", text, err)
	}
	p.clean(t)
}

// TestSilentNode checks that a node that hangs is reported, and that the others are shown.
func TestSilentNode(t *testing.T) {
	t.Parallel()
	o, _ := saver(t, "")
	c, err := survey(t.Context(), &o.ClusterOptions, &shared.Nodes{All: []transport.Node{silent{}}}, 1, topology.Choice{})
	if err != nil || c.Nodes[0].State != topology.NoReport || !strings.Contains(c.Nodes[0].Error, "no answer within") {
		t.Errorf("%v %+v", err, c)
	}
}

// silent is a node that never answers.
type silent struct{ transport.Node }

func (silent) Name() string { return "cp9" }

func (silent) Run(ctx context.Context, _ transport.Command) error {
	<-ctx.Done()
	return ctx.Err()
}

// TestSnapshotName checks that the name of a cluster cannot change the directory of the file.
func TestSnapshotName(t *testing.T) {
	t.Parallel()
	for cluster, want := range map[string]string{
		"kubernetes":       "etcd-kubernetes-20261126T120000Z.db",
		"../../etc/passwd": "etcd-etc-passwd-20261126T120000Z.db",
		"":                 "etcd-20261126T120000Z.db",
	} {
		c := &topology.ControlPlane{Time: topologytest.Noon, Kubernetes: &topology.Kubernetes{Cluster: cluster}}
		if got := snapshotName(c); got != want {
			t.Errorf("%q: %s", cluster, got)
		}
	}
}
