package node_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

// namedImages is an image service whose images all have the same names.
type namedImages struct {
	runtime.UnimplementedImageServiceServer
	names []string
}

func (s namedImages) ImageStatus(context.Context, *runtime.ImageStatusRequest) (*runtime.ImageStatusResponse, error) {
	return &runtime.ImageStatusResponse{Image: &runtime.Image{RepoTags: s.names}}, nil
}

// While etcd is down, the other names of its image show its version, or else its data shows the minor version.
func TestVersionOfUntaggedImage(t *testing.T) {
	t.Parallel()
	for names, want := range map[string]string{
		"etcd:latest etcd:3.6.6-0 mirror:5000/etcd:v3.6.6": "3.6.6 false ",
		"etcd:3.6.6-0 etcd:3.5.21-0":                       "<nil> true 3.7",
		"etcd:latest":                                      "<nil> true 3.7",
	} {
		dir, err := os.MkdirTemp("", "node-") // the path of a socket must be short
		kit.Must(t, err)
		t.Cleanup(func() { kit.Must(t, os.RemoveAll(dir)) })
		n := &nodetest.Node{}
		n.Root = dir
		n.Write(t, "/var/lib/kubelet/config.yaml", "kind: KubeletConfiguration\nimageServiceEndpoint: unix:///images\n")
		n.WriteEtcd(t, nodetest.EtcdFlags{Name: "cp1", PeerURL: "http://127.0.0.1:1", ClientURL: "http://127.0.0.1:1"})
		const manifest = "/etc/kubernetes/manifests/etcd.yaml"
		text, err := os.ReadFile(n.Path(manifest))
		kit.Must(t, err)
		n.Write(t, manifest, strings.Replace(string(text), "etcd:3.7.3-0", "etcd:latest", 1))

		db := datadir.DBPath(n.Path("/var/lib/etcd"))
		kit.Must(t, os.MkdirAll(filepath.Dir(db), 0o700), fixture.Write(db, fixture.Options{Keys: 10, Bytes: 1 << 16}))
		listener, err := new(net.ListenConfig).Listen(t.Context(), "unix", n.Path("/images"))
		kit.Must(t, err)
		server := grpc.NewServer()
		runtime.RegisterImageServiceServer(server, namedImages{names: strings.Fields(names)})
		go func() { _ = server.Serve(listener) }() // it ends with Stop
		t.Cleanup(server.Stop)

		e := inspect(t, n.Node).Etcd
		if got := fmt.Sprintf("%v %v %s", e.Version, e.Untagged, e.DataVersion); got != want {
			t.Errorf("%s: got %q, want %q", names, got, want)
		}
	}
}
