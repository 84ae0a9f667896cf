package noderebuild

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
)

// carryEdits adds the manual edits of the backup's manifests to cluster, kubeadm's ClusterConfiguration, and removes
// the flags that refer to old machines. It sets p.Port, p.Carried and p.Lost.
//
// A manual edit is a difference from the result of generate, which returns the manifests that kubeadm writes for
// the old machine's address. A backup without manifests has no edits.
func (p *Plan) carryEdits(cluster map[string]any, generate func(address string) (kubeadm.ManifestTexts, error)) error {
	old, err := p.oldManifests(p.PKI)
	if err != nil {
		return err
	}

	p.setPortFrom(old) // before generate, which uses the port
	configured, _ := strconv.Atoi(kubeadm.ConfiguredFlag(cluster, nodesetup.APIServerComponent, "secure-port"))
	p.Port = cmp.Or(p.Port, configured, p.oldPort)

	var generated kubeadm.ManifestTexts
	if len(old) > 0 {
		if generated, err = generate(old.Flag("kube-apiserver", "advertise-address")); err != nil {
			return err
		}
	}

	changes := kubeadm.CarryEdits(cluster, old, generated, p.oldHostMatcher())
	changes.ResetEtcdPorts(cluster)
	p.Carried = changes.Kept
	p.Lost = changes.Lost

	// A backup with manifests also contains every file that the components read. So a directory without a file in
	// that backup can be created empty.
	if len(old) > 0 {
		p.createDirectories(cluster)
	}
	return nil
}

// createDirectories changes a volume to the type DirectoryOrCreate if the backup contains no file in its directory.
// Such a directory was empty, or only had files that a component writes, such as logs. The kubelet then creates it.
func (p *Plan) createDirectories(cluster map[string]any) {
	for _, component := range []string{"apiServer", "controllerManager", "scheduler"} {
		volumes, _, _ := unstructured.NestedSlice(cluster, component, "extraVolumes")
		for _, v := range volumes {
			fields, _ := v.(map[string]any)
			name, _ := fields["hostPath"].(string)
			kind, _ := fields["pathType"].(string)
			mayBeDirectory := (kind == "" || kind == "Directory") && path.Ext(name) == ""
			if mayBeDirectory && !p.brings(name) {
				fields["pathType"] = "DirectoryOrCreate"
			}
		}

		if len(volumes) > 0 {
			_ = unstructured.SetNestedSlice(cluster, volumes, component, "extraVolumes") // cannot fail: it has been read from there
		}
	}
}

// brings reports whether the plan copies a file to this machine, or any file below a directory.
func (p *Plan) brings(name string) bool {
	name = path.Clean(name)
	return slices.ContainsFunc(p.Files, func(f File) bool { return notation.Inside(f.Path, name) })
}

// setPortFrom sets the port of the API server from the old manifests, because kubeadm's ClusterConfiguration does not
// contain it. It does nothing if old is nil.
func (p *Plan) setPortFrom(old kubeadm.ManifestTexts) {
	if old != nil {
		p.Port, _ = strconv.Atoi(old.Flag("kube-apiserver", "secure-port"))
	}
}

// oldManifests returns kubeadm's manifests from the backup in dir, see filesIn for its forms. It returns nil if dir
// contains no copy of a machine's root directory.
func (p *Plan) oldManifests(dir string) (kubeadm.ManifestTexts, error) {
	root, err := rootIn(dir, p.Member)
	if err != nil {
		return nil, err
	}
	if root == "" {
		return nil, nil
	}

	old := kubeadm.ManifestTexts{}
	for _, component := range nodesetup.Components() {
		for _, folder := range []string{nodesetup.DefaultManifests, kubeadm.OldManifests} {
			text, err := bounded.ReadFile(inCopy(root, folder+"/"+component+".yaml"), bounded.File)
			if err == nil {
				old[component] = text
			} else if !errors.Is(err, fs.ErrNotExist) {
				return nil, err
			}
		}
	}
	return old, nil
}

// generateManifests returns the manifests that kubeadm writes for an address and configuration.
func (p *Plan) generateManifests(ctx context.Context, cluster map[string]any, address string) (kubeadm.ManifestTexts, error) {
	if err := p.hasPrograms(); err != nil {
		return nil, err
	}
	generated, err := p.machine(address).Manifests(ctx, cluster)
	if err != nil && ctx.Err() == nil {
		err = fmt.Errorf("%w: %w", ErrMachine, err)
	}
	return generated, err
}

// oldHostMatcher returns a function that reports whether a value names an old control-plane machine. If there was
// only one and the new machine has its address, that address stays valid.
func (p *Plan) oldHostMatcher() func(value string) bool {
	var hosts []string
	for _, m := range p.old {
		for _, host := range m.Hosts {
			keepsAddress := len(p.old) == 1 && host == p.Address
			isOurs := keepsAddress || notation.IsLoopback(host)
			// If only an API server's address is known, without a name or ID, that address may belong to a load balancer.
			if !isOurs && len(m.Names)+len(m.IDs) > 0 {
				hosts = append(hosts, regexp.QuoteMeta(host))
			}
		}
	}

	if len(hosts) == 0 {
		return func(string) bool { return false }
	}
	return regexp.MustCompile(`(^|[^0-9A-Za-z.:-])(` + strings.Join(hosts, "|") + `)($|[^0-9A-Za-z.-])`).MatchString
}
