package lab

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/test/etcdtest"
)

// MoveToRegistry removes an image from the node, as the kubelet's garbage collection does. After serve was called, the
// node can pull it from a registry on this machine, which is the only one that nodes ask.
func (n *Node) MoveToRegistry(t etcdtest.T, image string) (serve func()) {
	t.Helper()
	// Without --local, the archive comes through a stream of containerd, and can lack its end.
	n.Shell(t, `ctr -n k8s.io images export --local /root/image.tar "$1"; crictl rmi "$1"`, image)
	files, err := untar(n.Read(t, "/root/image.tar"))
	var index struct {
		Manifests []struct{ MediaType, Digest string }
	}
	if err = errors.Join(err, json.Unmarshal(files["index.json"], &index)); err != nil || len(index.Manifests) != 1 {
		t.Fatalf("%s is not an archive of one image: %v", image, err)
	}
	server := &http.Server{ReadHeaderTimeout: time.Minute, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		digest := path.Base(r.URL.Path)
		if m := index.Manifests[0]; strings.Contains(r.URL.Path, "/manifests/") {
			digest = m.Digest
			w.Header().Set("Content-Type", m.MediaType)
		}
		w.Header().Set("Docker-Content-Digest", digest)
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(files["blobs/"+strings.Replace(digest, ":", "/", 1)]))
	})}
	return func() {
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", net.JoinHostPort(n.lab.Address(t, 1), "5000"))
		if err != nil {
			t.Fatalf("%v", err)
		}
		go func() { _ = server.Serve(listener) }() // it ends with Close
		t.Cleanup(func() { _ = server.Close() })
	}
}

// untar returns the files of a tar archive by name.
func untar(archive []byte) (map[string][]byte, error) {
	files := map[string][]byte{}
	for r := tar.NewReader(bytes.NewReader(archive)); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		}
		if err == nil {
			files[header.Name], err = io.ReadAll(r)
		}
		if err != nil {
			return nil, err
		}
	}
}
