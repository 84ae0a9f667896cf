//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/e2e/etcdset"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/linktest"
)

// outages is a cluster whose workstations have a link that drops.
type outages struct {
	*scene
	link   linktest.Link
	server string // the flag for the API server at the other end of the link
}

// TestOutages drops the link for a short time at each request of the commands that need Kubernetes. test/e2e/link has the other
// commands. Each subtest can run alone.
func TestOutages(t *testing.T) {
	o := &outages{scene: setUp(t, lab.Options{Inhabited: true, Release: newerRelease})}
	o.server = "--server=" + o.link.APIServer(t, o.config)
	t.Run("helper pods", o.testHelperPods)
	t.Run("StatefulSet", o.testStatefulSet)
	t.Run("archive and rebuild", o.testArchive)
}

// lostChange matches the points at which the API server has made a change, and its answer is lost.
var lostChange = regexp.MustCompile(`^after (POST|PUT|PATCH|DELETE) `)

// drop runs the command of a case with an outage at each point, and returns its output. It has to succeed.
func (o *outages) drop(t *testing.T, name string, run func(command []string) lab.Result) string {
	t.Helper()
	var r lab.Result
	cases := linktest.InKubernetes()
	_, dropped := o.link.Drop(func(point string) time.Duration {
		if lostChange.MatchString(point) {
			return 3 * time.Second
		}
		return linktest.Short
	}, func() { r = run(strings.Fields(cases[name].Command)) })
	cases.Check(t, name, dropped)
	requireCode(t, done, r)
	return r.Stdout + r.Stderr
}

func (o *outages) testHelperPods(t *testing.T) {
	work := o.Workstation(t, programs())
	drop := func(name string, args ...string) string {
		return o.drop(t, name, func(command []string) lab.Result {
			return work.Run(t, slices.Concat([]string{plugin}, command, args, []string{o.server})...)
		})
	}
	o.save(t)
	requireText(t, drop("restore", "cp1:"+snapshot, "--yes"), "Restored: ")
	o.requireRestored(t)
	requireText(t, drop("cleanup"), "cp1: removed")
	o.node.Must(t, "test", "!", "-e", transport.Programs)
	kube, err := kubernetes.NewForConfig(o.config)
	kit.Must(t, err)
	o.eventually(t, func(ctx context.Context) error {
		pods, err := kube.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: "app.kubernetes.io/component=helper"})
		if err == nil && len(pods.Items) > 0 {
			err = fmt.Errorf("the helper pod %s is left", pods.Items[0].Name)
		}
		return err
	})
}

func (o *outages) testStatefulSet(t *testing.T) {
	s := newSetScene(t, etcdset.Prepare(t, o.Lab, programs()).Install(t, etcdset.Guide, nil))
	drop := func(name string, args ...string) {
		o.drop(t, name, func(command []string) lab.Result {
			return s.try(t, slices.Concat(command, args, []string{"--yes", o.server})...)
		})
	}
	saved := s.save(t)
	drop("restore in a StatefulSet", setSnapshot)
	s.requireRestored(t, saved)
	drop("rejoin in a StatefulSet", etcdset.Pod(1), "--ignore-preflight-errors=HealthyMember")
	s.requireUnchanged(t)
	s.requireNoWorkPods(t)
}

func (o *outages) testArchive(t *testing.T) {
	a := prepareArchive(t, o.scene)
	drop := func(name string, args ...string) string {
		return o.drop(t, name, func(command []string) lab.Result { return a.try(t, plugin, slices.Concat(command, args)...) })
	}
	requireText(t, drop("archive install", archiveURL, o.server), "archiving to ")
	requireText(t, drop("archive keep-pki", archiveURL, "--yes", o.server), "ca.key")
	requireText(t, drop("archive status", o.server), "active")
	kit.Must(t, o.objects.Set(t.Context(), "archived", "yes"))
	a.await(t, o.revision(t))
	requireText(t, drop("archive remove", "--yes", o.server), "daemonset")

	o.informer.Close()
	o.Replace(t, 211, o.node)
	work, address := o.Workstation(t, programs()), o.node.Address(t) // with the new host key
	config, err := os.ReadFile(work.Path("ssh_config"))
	first := fmt.Sprintf("HostName 127.0.0.1\nPort %d\nHostKeyAlias %s\n", o.link.Forward(t, net.JoinHostPort(address, "22")), address)
	kit.Must(t, err, os.WriteFile(work.Path("ssh_config"), append([]byte(first), config...), 0o600))
	o.link.InstallSSH(t, a.work.Path("bin"))
	drop("rebuild", append(work.SSH(), archiveURL, "--assert-destroyed", "cp1", "--yes", "--ignore-preflight-errors=all")...)
	o.connect(t)
	o.kubectl(t, "get", "configmap", "archived", "-n", o.objects.Namespace)
}
