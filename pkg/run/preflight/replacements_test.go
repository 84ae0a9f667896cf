package preflight_test

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/grpc"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"

	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// images is a container runtime that has all images except those with the tags "there" and "nowhere". It can pull the first.
type images struct {
	runtime.UnimplementedImageServiceServer
}

func (images) ImageStatus(_ context.Context, r *runtime.ImageStatusRequest) (*runtime.ImageStatusResponse, error) {
	if image := r.GetImage().GetImage(); strings.HasSuffix(image, ":there") || strings.HasSuffix(image, ":nowhere") {
		return &runtime.ImageStatusResponse{}, nil
	}
	return &runtime.ImageStatusResponse{Image: &runtime.Image{}}, nil
}

func (images) PullImage(_ context.Context, r *runtime.PullImageRequest) (*runtime.PullImageResponse, error) {
	if !strings.HasSuffix(r.GetImage().GetImage(), ":there") {
		return nil, errors.New("manifest unknown")
	}
	return &runtime.PullImageResponse{}, nil
}

// replacing returns a change after which a component gets its manifest with a text replaced.
func replacing(component, old, with string) func(*testing.T, *world) {
	return func(t *testing.T, w *world) {
		text, err := os.ReadFile(w.node.Path("/etc/kubernetes/manifests/" + component + ".yaml"))
		if kit.Must(t, err); !strings.Contains(string(text), old) {
			t.Fatalf("%q is not in the manifest", old)
		}
		m, err := staticpod.Parse([]byte(strings.Replace(string(text), old, with, 1)))
		kit.Must(t, err)
		w.request.Replaces, w.request.Next = true, map[string]staticpod.File{component: {Path: "the old manifest", Manifest: m}}

		dir, err := os.MkdirTemp("", "cri-") // the path of a socket must be short
		kit.Must(t, err)
		listener, err := new(net.ListenConfig).Listen(t.Context(), "unix", filepath.Join(dir, "s"))
		kit.Must(t, err)
		server := grpc.NewServer()
		runtime.RegisterImageServiceServer(server, images{})
		go func() { _ = server.Serve(listener) }() // it ends with Stop
		t.Cleanup(func() {
			server.Stop()
			kit.Must(t, os.RemoveAll(dir))
		})
		w.facts = func(f *node.Facts) { f.Runtime.Endpoint = listener.Addr().String() }
	}
}

func TestReplacementImages(t *testing.T) {
	t.Parallel()
	try(t, "ReplacementImages", map[string]wrong{
		"on the node":      {change: replacing("kube-scheduler", ":v1.37.2", ":here")},
		"can be pulled":    {change: replacing("kube-scheduler", ":v1.37.2", ":there")},
		"cannot be pulled": {change: replacing("kube-scheduler", ":v1.37.2", ":nowhere"), want: fails("kube-scheduler:nowhere is not on this node, and cannot be pulled: manifest unknown")},
	})
}

func TestReplacementFiles(t *testing.T) {
	t.Parallel()
	flag := func(flag string) func(*testing.T, *world) {
		return func(t *testing.T, w *world) {
			w.write(t, "/etc/kubernetes/enc/there.yaml", "a: b\n")
			replacing("kube-apiserver", "    volumeMounts:", "    - "+flag+"\n    volumeMounts:")(t, w)
		}
	}
	volume := func(fields string) func(*testing.T, *world) {
		return replacing("kube-apiserver", "  volumes:\n", "  volumes:\n  - {name: more, hostPath: {"+fields+"}}\n")
	}
	try(t, "ReplacementFiles", map[string]wrong{
		"a file that exists":       {change: flag("--audit-policy-file=/etc/enc/there.yaml")},
		"a file that was removed":  {change: flag("--audit-policy-file=/etc/enc/gone.yaml"), want: fails("needs /etc/kubernetes/enc/gone.yaml, which does not exist")},
		"a log":                    {change: flag("--audit-log-path=/etc/enc/audit.log")},
		"a volume that is created": {change: volume("path: /etc/kubernetes/audit, type: DirectoryOrCreate")},
		"a missing volume":         {change: volume("path: /etc/kubernetes/audit, type: Directory"), want: fails("needs /etc/kubernetes/audit")},
		"hidden from helper pods":  {change: volume("path: /srv/audit, type: Directory"), want: warnings("missing or not visible")},
	})
}

// The other checks are for the components that will serve the restored data.
func TestChecksOfReplacements(t *testing.T) {
	t.Parallel()
	missing := func(image string) func(*testing.T, *world) {
		return func(t *testing.T, w *world) {
			replacing("kube-scheduler", ":v1.37.2", ":here")(t, w)
			others := w.facts
			w.facts = func(f *node.Facts) { others(f); f.Runtime.Missing = []string{image} }
		}
	}
	try(t, "Images", map[string]wrong{
		"the upgrade could not pull it": {change: missing("registry.k8s.io/kube-scheduler:v1.37.2")},
		"of a manifest that stays":      {change: missing("registry.k8s.io/kube-apiserver:v1.37.2"), want: fails("is not on this node")},
	})
	try(t, "Quota", map[string]wrong{
		"a smaller quota": {change: replacing("etcd", "    - --name=", "    - --quota-backend-bytes=1000\n    - --name="), want: fails("allows 1000")},
	})
	try(t, "EncryptionConfig", map[string]wrong{
		"keys that were removed": {
			change: replacing("kube-apiserver", "    volumeMounts:", "    - --encryption-provider-config=/etc/enc/gone.yaml\n    volumeMounts:"),
			want:   fails("/etc/kubernetes/enc/gone.yaml"), also: []string{"ReplacementFiles", "Encryption"},
		},
	})
}
