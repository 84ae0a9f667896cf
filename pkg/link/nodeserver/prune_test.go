package nodeserver

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/nodetest"
)

const (
	manifestDir    = "/etc/kubernetes/manifests"
	serverManifest = manifestDir + "/kube-apiserver.yaml"
	neededFile     = manifestDir + "/needed.conf"
	keptDir        = nodesetup.DefaultRuns + "/kept-20261121T120000Z-4f2a"
	parentVolume   = "/etc/kubernetes:/etc/kubernetes"
)

// naming is a way in which a node names neededFile.
type naming struct {
	server []string          // flags and volumes of the API server
	files  map[string]string // contents by path
	links  map[string]string // targets by path
	absent bool              // the API server has no manifest
}

func namings() map[string]naming {
	const admission = "--admission-control-config-file=/k/admission.yaml"
	return map[string]naming{
		"flag":            {server: []string{"--encryption-provider-config=" + neededFile, parentVolume}},
		"log":             {server: []string{"--audit-log-path=" + neededFile, parentVolume}},
		"other path":      {server: []string{"--token-auth-file=/k/manifests/needed.conf", "/etc/kubernetes:/k"}},
		"volume":          {server: []string{neededFile + ":/keys"}},
		"whole directory": {server: []string{manifestDir + ":/m"}},
		"no manifest":     {absent: true},
		"configuration": {
			server: []string{admission, "/etc/kubernetes:/k"},
			files:  map[string]string{"/etc/kubernetes/admission.yaml": "plugins: [{path: manifests/needed.conf}]"},
		},
		"moved configuration": {
			server: []string{admission, "/etc/kubernetes:/k"},
			files:  map[string]string{keptDir + "/etc/kubernetes/admission.yaml": "plugins: [{path: /k/manifests/needed.conf}]"},
		},
		"kubelet": {
			files: map[string]string{"/var/lib/kubelet/config.yaml": "staticPodPath: " + manifestDir + "\nresolvConf: " + neededFile},
		},
		"link": {
			server: []string{"--token-auth-file=/etc/kubernetes/tokens", parentVolume},
			links:  map[string]string{"/etc/kubernetes/tokens": "manifests/needed.conf"},
		},
		"link in the container": {
			server: []string{"--token-auth-file=/k/tokens", "/etc/kubernetes:/k"},
			links:  map[string]string{"/etc/kubernetes/tokens": "/k/manifests/needed.conf"},
		},
		"link to the directory": {
			server: []string{"/etc/pods/needed.conf:/keys"},
			links:  map[string]string{"/etc/pods": manifestDir},
		},
		"manifest with a mistake": {files: map[string]string{manifestDir + "/other.yaml": "spec: [\n- --config=" + neededFile}},
	}
}

func (way naming) node(t *testing.T) (*nodetest.Node, Server) {
	t.Helper()
	n := nodetest.New(t)
	n.WriteControlPlane(t)
	n.Write(t, serverManifest, nodetest.KubeadmManifest(t, "kube-apiserver", way.server...))
	for path, text := range way.files {
		n.Write(t, path, text)
	}
	for path, target := range way.links {
		kit.Must(t, os.Symlink(target, n.Path(path)))
	}
	if way.absent {
		kit.Must(t, os.Remove(n.Path(serverManifest)))
	}
	return n, Server{RootFS: n.Root, StateDir: nodesetup.DefaultRuns}
}

// pruneRoot is Prune without its lock, which would be outside the node's root.
func pruneRoot(t *testing.T, s Server, all bool) (items []nodeapi.PruneItem) {
	t.Helper()
	found, _, err := s.findOld(t.Context(), nodeapi.PruneRequest{All: all})
	kit.Must(t, err)
	for _, item := range found {
		items = append(items, nodeapi.PruneItem{Item: item})
	}
	kit.Must(t, removeItems(t.Context(), items))
	return items
}

// hidesOthers reports whether any file in the manifest directory may be needed.
func (way naming) hidesOthers() bool {
	return way.absent || strings.HasPrefix(strings.Join(way.server, " "), manifestDir+":")
}

// moveStray carries out the action of recover that moves a file out of the manifest directory.
func moveStray(t *testing.T, n *nodetest.Node, file string) error {
	t.Helper()
	facts := node.Look(t.Context(), node.Config{Root: n.Node})
	facts.Runs.Path = t.TempDir()
	fixing := nodefix.NewNode(facts, n.Node, "")
	fixing.Report.Root = true

	move := nodefix.Task{Do: decision.MoveStray{File: file}}
	move.Digest = fixing.Preview(t.Context(), move).Digest
	_, err := fixing.Do(t.Context(), move)
	return err
}

func TestNamedFileIsNotStray(t *testing.T) {
	t.Parallel()
	for name, way := range namings() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, _ := way.node(t)
			n.Write(t, neededFile, "keys")
			n.Write(t, manifestDir+"/notes.txt", "notes")
			facts := node.Look(t.Context(), node.Config{Root: n.Node})

			for _, f := range facts.Manifests.Findings {
				if f.File == "needed.conf" {
					t.Errorf("it is a finding: %+v", f)
				}
			}
			if err := moveStray(t, n, "needed.conf"); !errors.Is(err, nodefix.ErrRefused) {
				t.Errorf("the move of the needed file: %v", err)
			}
			if way.hidesOthers() {
				return
			}

			kit.Must(t, moveStray(t, n, "notes.txt"))
			if disk.Exists(n.Path(manifestDir + "/notes.txt")) {
				t.Error("the stray file is still there")
			}
		})
	}
}

func TestTargetOfManifestIsNotStray(t *testing.T) {
	t.Parallel()
	n, _ := naming{}.node(t)
	kit.Must(t, os.Rename(n.Path(serverManifest), n.Path(manifestDir+"/real")), os.Symlink("real", n.Path(serverManifest)))
	if err := moveStray(t, n, "real"); !errors.Is(err, nodefix.ErrRefused) {
		t.Errorf("got %v", err)
	}
}

// TestPruneKeepsNamedFile prunes a directory of copies that has the needed file, a replaced file and a stray one.
func TestPruneKeepsNamedFile(t *testing.T) {
	t.Parallel()
	const replaced, stray = "/etc/kubernetes/pki/ca.crt", manifestDir + "/notes.txt"
	for name, way := range namings() {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			n, s := way.node(t)
			for _, path := range []string{neededFile, replaced, stray} {
				n.Write(t, keptDir+path, "old")
			}

			for _, all := range []bool{false, true} {
				pruneRoot(t, s, all)
				for path, stays := range map[string]bool{neededFile: true, replaced: false, stray: way.hidesOthers()} {
					if disk.Exists(n.Path(keptDir+path)) != stays {
						t.Errorf("%s must stay: %t", path, stays)
					}
				}
				n.Write(t, neededFile, "") // as the kubelet does for a volume of the type FileOrCreate
			}
		})
	}
}

// TestPruneAfterRestoredFile runs the command that prune prints for a file that it keeps.
func TestPruneAfterRestoredFile(t *testing.T) {
	t.Parallel()
	n, s := namings()["flag"].node(t)
	n.Write(t, keptDir+neededFile, "keys")
	items := pruneRoot(t, s, false)
	if len(items) != 1 || items[0].Removed {
		t.Fatalf("got %+v", items)
	}

	keep := items[0].Keep
	kit.Must(t, exec.CommandContext(t.Context(), "sh", "-c", keep[strings.LastIndex(keep, ": ")+2:]).Run())
	pruneRoot(t, s, false)
	left, _ := filepath.Glob(n.Path(nodesetup.DefaultRuns + "/kept-*"))
	if text, err := os.ReadFile(n.Path(neededFile)); string(text) != "keys" || len(left) > 0 {
		t.Errorf("the file has %q (%v), and %q is left", text, err, left)
	}
}
