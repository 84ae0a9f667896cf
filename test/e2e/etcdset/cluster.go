// Package etcdset installs etcd in StatefulSets of an inhabited lab with one node, and causes their disasters. The chart
// and the scripts are in test/lab/statefulsets.
//
//	c := etcdset.Prepare(t, l, programs)
//	s := c.Install(t, etcdset.Scripts, nil)
//	s.Write(t, 20)
//	s.LoseVolumes(t, 2)
//	s.Upgrade(t)
//	s.RequireWrites(t)
package etcdset

import (
	"context"
	"net"
	"time"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// Layout is the name of a file in test/lab/statefulsets/chart/layouts.
type Layout string

// The layouts.
const (
	Guide      Layout = "guide"
	TLS        Layout = "tls"
	File       Layout = "file"
	Scripts    Layout = "scripts"
	OldScripts Layout = "oldscripts"
	Shell      Layout = "shell" // Karmada and Pachyderm
)

// ReleaseImage is the image with the programs under test.
const ReleaseImage = "lab.test/etcd-restore:test"

// limit is the timeout of all waits.
const limit = 4 * time.Minute

// Cluster is a lab whose registry has the images of all layouts.
type Cluster struct {
	Lab  *lab.Lab
	Kube kubernetes.Interface // with the rights of an administrator
	dial func(ctx context.Context, address string) (net.Conn, error)
}

// Prepare publishes the images. programs has the files of kubectl-etcd_restore and etcdctl-snapshot-x by their names.
func Prepare(t etcdtest.T, l *lab.Lab, programs map[string]string) *Cluster {
	t.Helper()
	const plugin, snapshotx = "kubectl-etcd_restore", "etcdctl-snapshot-x"
	// The paths, the user and the entrypoint are those of .goreleaser.Dockerfile.
	l.Publish(t, lab.Image{Name: ReleaseImage, Entrypoint: "/usr/local/bin/" + plugin, Files: map[string]string{
		"/usr/local/bin/" + plugin: programs[plugin], "/usr/local/bin/" + snapshotx: programs[snapshotx],
	}})
	l.Publish(t, plainImage(t, Guide, etcdtest.V37))
	l.Publish(t, plainImage(t, TLS, etcdtest.V36))
	l.Publish(t, plainImage(t, File, etcdtest.V36))
	l.Publish(t, scriptedImage(t, l, Scripts, etcdtest.V36, "setup.sh"))
	l.Publish(t, scriptedImage(t, l, OldScripts, etcdtest.V35, "oldsetup.sh"))

	config, err := clientcmd.BuildConfigFromFlags("", l.Kubeconfig())
	must(t, err)
	config.QPS = -1 // no limit, because many tests poll through this client
	kube, err := kubernetes.NewForConfig(config)
	must(t, err)
	return &Cluster{Lab: l, Kube: kube, dial: l.Node(1).Dialer(t)}
}

// Image returns the name of the layout's image. Its tag only shows the version of etcd for 3.5, where a restore without a
// running member needs it.
func (l Layout) Image() string {
	if l == OldScripts {
		return "lab.test/etcd:3.5.14-" + string(l) // the patch version is the lowest that a restore accepts
	}
	return "lab.test/etcd:" + string(l)
}

// plainImage returns an image like etcd's own, without a shell.
func plainImage(t etcdtest.T, layout Layout, v etcdtest.Version) lab.Image {
	t.Helper()
	image := lab.Image{Name: layout.Image(), Files: map[string]string{}}
	for _, name := range []string{"etcd", "etcdctl", "etcdutl"} {
		image.Files["/usr/local/bin/"+name] = etcdtest.Binary(t, v, name)
	}
	return image
}

// scriptedImage returns an image like Bitnami's. setup is the script that prepares the data directory.
func scriptedImage(t etcdtest.T, l *lab.Lab, layout Layout, v etcdtest.Version, setup string) lab.Image {
	t.Helper()
	const scripts = "/opt/bitnami/scripts/etcd/"
	image := plainImage(t, layout, v)
	image.Entrypoint, image.User = scripts+"entrypoint.sh", "1001"
	image.Files["/bin/sh"] = "/bin/busybox" // its shell contains the other commands
	image.Files[scripts+"setup.sh"] = l.Source("statefulsets/scripts/" + setup)
	for _, name := range []string{"entrypoint.sh", "run.sh", "prestop.sh", "lib.sh"} {
		image.Files[scripts+name] = l.Source("statefulsets/scripts/" + name)
	}
	return image
}

func must(t etcdtest.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("%v", err)
	}
}

// eventually repeats ask until it succeeds. Each attempt has its own timeout, because etcd's client waits for a connection.
func eventually(t etcdtest.T, ask func(context.Context) error) {
	t.Helper()
	must(t, lab.Eventually(t.Context(), limit, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
		defer cancel()
		return ask(ctx)
	}))
}
