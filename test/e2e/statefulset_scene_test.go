//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	etcdsnapshot "github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/e2e/etcdset"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

const (
	setSnapshot = "snap.db"
	workPods    = "etcd-restore.io/statefulset=" + etcdset.Name // selector
	// maxSetRevision is the limit for revisions. APISIX prints larger numbers with an exponent, and cannot watch from them.
	maxSetRevision = 1e14
)

// setScene is a StatefulSet of etcd with some writes, a watcher, and a workstation that only has rights in its namespace.
type setScene struct {
	*etcdset.Set
	work      *lab.Workstation
	variables []string // of the plugin, as NAME=VALUE
	image     []string // the flags that choose the image of the work pods
	watcher   *etcdset.Watcher
	shape     etcdset.Shape // after the installation
	latest    etcdset.Mark  // after the last write
	restores  int
}

func newSetScene(t *testing.T, s *etcdset.Set) *setScene {
	t.Helper()
	scene := &setScene{Set: s, work: s.Lab.Workstation(t, programs()), watcher: s.Watch(t), shape: s.Shape(t)}
	scene.image = []string{"--image", etcdset.ReleaseImage}
	scene.limitRights(t)
	scene.awaitVersion(t)
	scene.write(t)
	if s.Layout == etcdset.OldScripts {
		s.AwaitRemovable(t)
	}
	return scene
}

// awaitVersion waits until the members have agreed on their version, as in every cluster that is older than some seconds.
func (s *setScene) awaitVersion(t *testing.T) {
	t.Helper()
	s.eventually(t, func(context.Context) error {
		stream, err := s.Client().SnapshotWithVersion(t.Context())
		kit.Must(t, err)
		content, err := io.ReadAll(stream.Snapshot)
		kit.Must(t, err, stream.Snapshot.Close(), os.WriteFile(s.work.Path("young.db"), content, 0o600))
		file, err := etcdsnapshot.OpenContext(t.Context(), s.work.Path("young.db"))
		kit.Must(t, err)
		defer file.Close()
		facts, err := file.Facts()
		if err == nil && facts.ClusterVersion < "3.4" {
			err = fmt.Errorf("the cluster has the version %q", facts.ClusterVersion)
		}
		return err
	})
}

// limitRights replaces the workstation's user by one who has the roles of the manual in the namespace, and nothing else.
func (s *setScene) limitRights(t *testing.T) {
	t.Helper()
	ctx, meta, accounts := t.Context(), metav1.ObjectMeta{Name: "owner"}, s.Kube.CoreV1().ServiceAccounts(s.Namespace)
	_, err := accounts.Create(ctx, &corev1.ServiceAccount{ObjectMeta: meta}, metav1.CreateOptions{})
	kit.Must(t, err)
	s.kubectl(t, fmt.Sprintf("apply -f <(sed 's/kind: Group, name: etcd-restore/kind: Group, name: \"system:serviceaccounts:%s\"/' %q)",
		s.Namespace, s.Lab.Source("../../docs/rbac-statefulset.yaml")))
	token, err := accounts.CreateToken(ctx, meta.Name, &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	kit.Must(t, err)
	file := s.work.Path(".kube/config")
	config, err := clientcmd.LoadFromFile(file)
	kit.Must(t, err)
	for name := range config.AuthInfos {
		config.AuthInfos[name] = &clientcmdapi.AuthInfo{Token: token.Status.Token}
	}
	kit.Must(t, clientcmd.WriteToFile(*config, file))
}

// kubectl runs kubectl in the namespace, as an administrator. A shell reads the arguments.
func (s *setScene) kubectl(t *testing.T, arguments string) {
	t.Helper()
	s.Lab.Host(t, 2*time.Minute, `"$0" kubectl -n `+s.Namespace+" "+arguments)
}

// write writes ten keys, and waits until the watcher has them.
func (s *setScene) write(t *testing.T) etcdset.Mark {
	t.Helper()
	s.latest = s.Write(t, 10)
	s.watcher.RequireCurrent(t)
	return s.latest
}

// start starts a command of the plugin for this StatefulSet.
func (s *setScene) start(t *testing.T, args ...string) *lab.Process {
	t.Helper()
	target := append([]string{"--statefulset", s.Target()}, s.image...)
	return s.work.Start(t, slices.Concat([]string{"env"}, s.variables, []string{plugin}, args, target)...)
}

// await waits for the end of a command, and logs its output.
func (s *setScene) await(t *testing.T, p *lab.Process, args ...string) lab.Result {
	t.Helper()
	r := p.Wait(t)
	t.Logf("%v ended with %d after %.1f s\n%s%s", args, r.Code, r.Took.Seconds(), r.Stderr, r.Stdout)
	if strings.Contains(r.Stderr+r.Stdout, "***") {
		t.Errorf("%v has masked a name, or has quoted a secret", args)
	}
	return r
}

func (s *setScene) try(t *testing.T, args ...string) lab.Result {
	t.Helper()
	return s.await(t, s.start(t, args...), args...)
}

func (s *setScene) must(t *testing.T, args ...string) lab.Result {
	t.Helper()
	r := s.try(t, args...)
	requireCode(t, done, r)
	return r
}

// paste runs the command with these words in an output, with more flags, and returns its output.
func (s *setScene) paste(t *testing.T, output, words, flags string) string {
	t.Helper()
	command := pasted(t, output, words) + flags
	r := s.await(t, s.work.Start(t, "bash", "-c", command), command)
	requireCode(t, done, r)
	return r.Stdout
}

// save saves a snapshot, writes more keys, and returns the state in the snapshot.
func (s *setScene) save(t *testing.T) etcdset.Mark {
	t.Helper()
	saved := s.latest
	s.must(t, "save", setSnapshot)
	s.write(t)
	return saved
}

// setVerdict is the conclusion of status.
type setVerdict struct{ State, Message string }

func (v setVerdict) require(t *testing.T, state string) {
	t.Helper()
	if v.State != state {
		t.Fatalf("the state is %s, want %s: %s", v.State, state, v.Message)
	}
}

func (s *setScene) verdict(t *testing.T) setVerdict {
	t.Helper()
	r := s.start(t, "status", "-o", "json").Wait(t)
	requireCode(t, done, r)
	var status struct{ Verdict setVerdict }
	kit.Must(t, json.Unmarshal([]byte(r.Stdout), &status))
	return status.Verdict
}

// requireState checks the verdict of status.
func (s *setScene) requireState(t *testing.T, want string) {
	t.Helper()
	s.verdict(t).require(t, want)
}

// adviceWithoutData empties the volumes of these pods, checks the verdict of status, and returns its advice.
func (s *setScene) adviceWithoutData(t *testing.T, state string, ordinals ...int) (advice string) {
	t.Helper()
	var verdict setVerdict
	s.CrashWithoutData(t, ordinals, func() { verdict, advice = s.verdict(t), s.must(t, "status").Stdout })
	verdict.require(t, state)
	return advice
}

// requireRestored checks that etcd has returned to a mark, at a higher revision than ever, and that the watcher has noticed it.
func (s *setScene) requireRestored(t *testing.T, to etcdset.Mark) {
	t.Helper()
	before := s.latest.Revision
	s.Expect(to)
	s.RequireWrites(t)
	if next := s.Write(t, 1).Revision; next <= before+1 {
		t.Fatalf("the revision was %d, and is %d after the restore and a write", before, next)
	}
	s.write(t)
	if s.restores++; s.watcher.Compactions() < s.restores {
		t.Fatalf("the watcher has noticed %d of %d restores", s.watcher.Compactions(), s.restores)
	}
}

// requireUnchanged checks that etcd serves with all its writes.
func (s *setScene) requireUnchanged(t *testing.T) {
	t.Helper()
	s.RequireWrites(t)
	s.write(t)
}

// requireAfterwards checks what the user has after a repair. The StatefulSet and its claims are the same, and no work pod is left.
// After helm upgrade and a rolling restart, each member and the watcher have all writes up to the restored revision, and all since.
func (s *setScene) requireAfterwards(t *testing.T) {
	t.Helper()
	s.must(t, "check", "--wait", "2m")
	requireEqual(t, "the StatefulSet and its claims", s.shape, s.Shape(t))
	s.requireNoWorkPods(t)
	if s.Layout == etcdset.OldScripts {
		s.AwaitRemovable(t)
	}
	s.Upgrade(t)
	s.requireUnchanged(t)
	requireEqual(t, "the claims", s.shape.Claims, s.Shape(t).Claims)
	if s.latest.Revision >= maxSetRevision {
		t.Errorf("the revision %d is too high for APISIX", s.latest.Revision)
	}
}

func (s *setScene) requireNoWorkPods(t *testing.T) {
	t.Helper()
	s.eventually(t, func(ctx context.Context) error {
		pods, err := s.Kube.CoreV1().Pods(s.Namespace).List(ctx, metav1.ListOptions{LabelSelector: workPods})
		if err == nil && len(pods.Items) > 0 {
			err = fmt.Errorf("the work pod %s is left", pods.Items[0].Name)
		}
		return err
	})
}

// oldDatabases returns how many of the volumes have a database that a run has kept.
func (s *setScene) oldDatabases(t *testing.T) (volumes int) {
	t.Helper()
	for ordinal := range etcdset.Members {
		err := filepath.WalkDir(filepath.Join(s.Volume(t, ordinal), etcdset.OldData), func(path string, _ os.DirEntry, err error) error {
			if filepath.Base(path) == "db" {
				volumes++
				return filepath.SkipAll
			}
			return err
		})
		if !errors.Is(err, os.ErrNotExist) {
			kit.Must(t, err)
		}
	}
	return volumes
}

func (s *setScene) eventually(t *testing.T, ask func(context.Context) error) {
	t.Helper()
	kit.Must(t, lab.Eventually(t.Context(), 2*time.Minute, ask))
}
