package noderebuild

import (
	"context"
	"fmt"
	"os"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// Needs contains what the user has to provide for a rebuild, besides the backup.
type Needs struct {
	Version   string   // of Kubernetes on the new machines
	Endpoint  string   // at which all nodes expect the API server; "": they use the address of an old machine
	Destroyed []string // old machines that the user has to name as destroyed
}

// CheckBackup runs the checks of a rebuild that do not depend on the new machine. dir contains the files of archive
// keep-pki. If they lack a file that a static pod reads, the error is both ErrMachine and fs.ErrNotExist.
func CheckBackup(ctx context.Context, f *snapshot.File, dir string) (needs Needs, err error) {
	p := &Plan{PKI: dir}
	maps, _, err := p.read(ctx, f, kubeadmConfig, kubeletConfig, rootCA)
	if err != nil {
		return needs, err
	}
	p.root = maps[rootCA]["ca.crt"]

	cluster, err := clusterConfiguration(maps[kubeadmConfig][kubeadm.ConfigKey])
	if err != nil {
		return needs, err
	}
	needs.Version, _, _ = unstructured.NestedString(cluster, "kubernetesVersion")
	needs.Endpoint, _, _ = unstructured.NestedString(cluster, "controlPlaneEndpoint")

	old, err := contents.MachinesIn(ctx, f)
	if err != nil {
		return needs, err
	}
	for _, m := range contents.MachinesLeft(old, nil) {
		needs.Destroyed = append(needs.Destroyed, m.Label())
	}

	nodes, err := os.ReadDir(dir)
	if err != nil {
		return needs, err
	}
	if len(nodes) == 0 {
		return needs, CheckPKI(dir)
	}

	for _, n := range nodes { // a new machine can get the files of any old one
		p.Member = n.Name()
		if err := p.checkStored(runtime.DeepCopyJSON(cluster)); err != nil {
			return needs, err
		}
	}

	_, err = kubeletConfiguration(emptyMachine(), maps[kubeletConfig]["kubelet"], "")
	return needs, err
}

// emptyMachine returns a machine without any files.
func emptyMachine() kubeadm.Node { return kubeadm.Node{Root: "/nonexistent"} }

// checkStored checks that the backup of the plan's member has each file that its manifests or kubeadm's configuration
// name, unless kubeadm creates it.
func (p *Plan) checkStored(cluster map[string]any) (err error) {
	if p.Files, err = filesIn(p.PKI, p.Member); err != nil {
		return err
	}
	if err := p.placeAuthorities(p.PKI, cluster); err != nil {
		return err
	}

	empty := emptyMachine()
	if err := p.hasAuthority(empty, p.root); err != nil {
		return err
	}

	p.createDirectories(cluster)
	config, err := yaml.Marshal(cluster)
	if err != nil {
		return err
	}
	p.Config = string(config)

	manifests, err := p.oldManifests(p.PKI)
	if err != nil {
		return err
	}
	pods, err := p.storedPods()
	if err != nil {
		return err
	}

	missing, err := p.missingFor(empty, append(pods, p.configuredPods(cluster, manifests)...))
	if err != nil {
		return err
	}
	if len(missing) > 0 {
		return missingError{p.Member, missing}
	}

	return p.checkEtcdMounts(manifests[nodesetup.EtcdComponent])
}

// CheckKeys decrypts all values of a snapshot as the API server of a new machine would, and returns how many are
// encrypted. dir contains the files of archive keep-pki; "" means that there are none. A new machine can get the files
// of any old one, so the keys of each are tried.
func CheckKeys(ctx context.Context, f *snapshot.File, dir string) (encrypted int, err error) {
	if dir == "" {
		return decryptAll(ctx, f, encryption.None())
	}

	nodes, err := os.ReadDir(dir)
	if err != nil {
		return 0, err
	}

	for _, n := range nodes {
		keys, err := storedKeys(inCopy(dir, n.Name()))
		if err == nil {
			encrypted, err = decryptAll(ctx, f, keys)
		}
		if err != nil {
			return encrypted, fmt.Errorf("with the files of %s, %w", n.Name(), err)
		}
	}
	return encrypted, nil
}

// storedKeys returns the encryption configuration of the API server in the copy of a machine's root directory.
func storedKeys(root string) (*encryption.Config, error) {
	manifests, err := new(Plan).oldManifests(root)
	if err != nil {
		return nil, err
	}
	text, stored := manifests[nodesetup.APIServerComponent]
	if !stored {
		return nil, fmt.Errorf("%w: the manifest of the API server is not stored", contents.ErrEncryptionUnknown)
	}

	manifest, err := staticpod.Parse(text)
	if err != nil {
		return nil, err
	}
	_, path, err := manifest.FlagFile(nodesetup.APIServerComponent, "encryption-provider-config")
	if err != nil {
		return encryption.None(), err
	}
	if path == "" {
		return encryption.None(), nil
	}

	text, err = bounded.ReadFile(inCopy(root, path), bounded.File)
	if os.IsNotExist(err) {
		return nil, fmt.Errorf("%w: %s is not stored", contents.ErrUnreadable, path)
	} else if err != nil {
		return nil, err
	}
	return encryption.Read(text)
}

func decryptAll(ctx context.Context, f *snapshot.File, keys *encryption.Config) (encrypted int, err error) {
	view, err := f.Keyspace()
	if err != nil {
		return 0, err
	}

	result, err := contents.CheckEncryption(ctx, view, keys, contents.EncryptionOptions{})
	if err != nil {
		return 0, f.Explain(err)
	}
	if len(result.Groups) == 0 {
		return 0, nil
	}

	for _, g := range result.Groups {
		if g.Encrypted() {
			encrypted += g.Values
		}
	}
	return encrypted, result.Err()
}
