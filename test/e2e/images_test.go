//go:build e2e

package e2e

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-restore/etcd-restore/test/e2e/etcdset"
	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// The plugin needs no flag if its first choice of an image is not usable.
func TestUnusableImages(t *testing.T) {
	release := map[string]string{plugin: buildTagged(t)}
	c := setUpSets(t)
	t.Run("release is not in the registry", func(t *testing.T) { // the nodes only ask the registry of the lab
		s := newSetScene(t, c.Install(t, etcdset.Shell, nil))
		s.work = c.Lab.Workstation(t, release)
		s.image = nil
		saved := s.save(t)
		requireText(t, s.must(t, "restore", setSnapshot, "--yes").Stderr, "ghcr.io/etcd-restore/etcd-restore:0.0.1")
		s.requireRestored(t, saved)
		s.requireNoWorkPods(t)
	})
	// Without cat, a helper pod does not start. With it, only the copy of the program fails.
	for _, tools := range [][]string{{"sleep"}, {"sleep", "cat"}} {
		t.Run("kube-proxy has only "+strings.Join(tools, " and "), func(t *testing.T) {
			replaceProxy(t, c, tools)
			work := c.Lab.Workstation(t, programs())
			for _, command := range []string{"save helper.db", "plan helper.db"} { // without and with the node's processes
				c.Lab.Node(1).Must(t, "rm", "-rf", "/var/lib/etcd-restore/bin")
				work.Must(t, strings.Fields(plugin+" "+command)...)
			}
		})
	}
}

// buildTagged builds the plugin from a copy of the source that has the tag of a release.
func buildTagged(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	build := exec.CommandContext(t.Context(), "sh", "-euc", `
		cd ../..
		export CGO_ENABLED=0 GOFLAGS="$(cat test/goflags)" GIT_CONFIG_GLOBAL=/dev/null
		git ls-files -z | xargs -0 cp --parents --no-dereference -t "$0"
		cd "$0"
		git init --quiet
		git add .
		git -c user.name=test -c user.email=test@example.test commit --quiet --message release
		git tag v0.0.1
		go build -buildvcs=true -ldflags '-s -w' "./cmd/$1"`, dir, plugin)
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("build a release: %v\n%s", err, out)
	}
	return filepath.Join(dir, plugin)
}

// replaceProxy gives kube-proxy an image with only these tools, in which it sleeps. Its rules stay on the node.
func replaceProxy(t *testing.T, c *etcdset.Cluster, tools []string) {
	t.Helper()
	image := lab.Image{Name: "lab.test/proxy:" + strings.Join(tools, "-"), Files: map[string]string{}}
	for _, tool := range tools {
		image.Files["/bin/"+tool] = "/bin/busybox"
	}
	c.Lab.Publish(t, image)
	patch := fmt.Appendf(nil, `{"spec": {"template": {"spec": {"terminationGracePeriodSeconds": 1,
		"containers": [{"name": "kube-proxy", "image": %q, "command": ["sleep", "3600"]}]}}}}`, image.Name)
	_, err := c.Kube.AppsV1().DaemonSets("kube-system").Patch(t.Context(), "kube-proxy", types.MergePatchType, patch, metav1.PatchOptions{})
	kit.Must(t, err)
	kit.Must(t, lab.Eventually(t.Context(), 4*time.Minute, func(ctx context.Context) error {
		pods, err := c.Kube.CoreV1().Pods("kube-system").List(ctx, metav1.ListOptions{LabelSelector: "k8s-app=kube-proxy"})
		if err != nil {
			return err
		}
		if len(pods.Items) != 1 {
			return fmt.Errorf("kube-proxy has %d pods", len(pods.Items))
		}
		p := pods.Items[0]
		if p.Spec.Containers[0].Image != image.Name || p.Status.Phase != corev1.PodRunning {
			return fmt.Errorf("kube-proxy is %s with %s", p.Status.Phase, p.Spec.Containers[0].Image)
		}
		return nil
	}))
}
