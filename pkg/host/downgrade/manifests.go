package downgrade

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// Manifest is the manifest that a component gets instead of its current one.
type Manifest struct {
	*staticpod.Manifest
	Component string
	Source    string   // a file of the node, or words that follow "from"
	Lost      []string // manual edits of the current manifest that kubeadm cannot write
	Carried   []string // flags that kubeadm has taken from the current manifest; the old version may not know them
	NotTaken  []string // values of the mirror pod that the manifest does not have
}

// search finds the manifests for one node.
type search struct {
	*Past
	node    Node
	name    string // of the node in the snapshot
	version *semver.Version
	written map[string]Manifest // by kubeadm, by component; nil until it has run
}

// Manifests returns the manifests for the components of a node that have another version than in the snapshot.
func (p *Past) Manifests(ctx context.Context, n Node) (all []Manifest, err error) {
	s := &search{Past: p, node: n, name: p.nameOf(n)}
	if s.version, err = p.version(); err != nil {
		return nil, err
	}
	if err := s.checkVersions(); err != nil {
		return nil, err
	}

	for _, component := range nodesetup.Components() {
		if n.Current[component] == nil || s.isOld(component, n.Current[component]) {
			continue
		}
		m, err := s.find(ctx, component)
		if err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	return all, nil
}

// nameOf returns the name of a node in the snapshot. If n.Name is not there, the address of the API server decides.
func (p *Past) nameOf(n Node) string {
	var same []string
	for _, pod := range p.Pods {
		if pod.Node == strings.ToLower(n.Name) {
			return pod.Node
		}

		m, err := staticpod.Parse([]byte(pod.Manifest))
		if err == nil && pod.Component == nodesetup.APIServerComponent && n.address() != "" && flag(m, nodesetup.APIServerComponent, "advertise-address") == n.address() {
			same = append(same, pod.Node)
		}
	}

	if len(same) == 1 {
		return same[0]
	}
	return strings.ToLower(n.Name)
}

// checkVersions checks that the components of the node return to the snapshot's version, and are not upgraded to it.
func (s *search) checkVersions() error {
	for _, component := range nodesetup.ClientComponents() {
		pod := s.pod(s.name, component)
		if was := versionOf(pod.Image); was != nil && notation.MinorVersion(was) != notation.MinorVersion(s.version) {
			return duringUpgrade(s.version, pod, was)
		}
	}
	server := s.pod(s.name, nodesetup.APIServerComponent)
	now := versionOf(Image(s.node.Current[nodesetup.APIServerComponent], nodesetup.APIServerComponent))
	if now != nil && now.LessThan(*cmp.Or(versionOf(server.Image), s.version)) {
		return hint.New(fmt.Errorf("%w: the snapshot is from Kubernetes v%s, which is newer than v%s on this node", ErrRefused, s.version, now), earlier)
	}
	return s.checkEtcdVersion()
}

// checkEtcdVersion checks that the snapshot is not from a newer minor version of etcd than the node runs.
func (s *search) checkEtcdVersion() error {
	was := versionOf(s.image(s.name, nodesetup.EtcdComponent))
	now := versionOf(Image(s.node.Current[nodesetup.EtcdComponent], nodesetup.EtcdComponent))
	if was != nil && now != nil && now.LessThan(*was) && notation.MinorVersion(now) != notation.MinorVersion(was) {
		return hint.New(fmt.Errorf("%w: the snapshot is from etcd %s, which is newer than %s on this node", ErrRefused, was, now), earlier)
	}
	return nil
}

// isOld reports whether a manifest has the version that its component had at the time of the snapshot.
func (s *search) isOld(component string, m *staticpod.Manifest) bool {
	image := Image(m, component)
	want := s.image(s.name, component)
	has := versionOf(image)
	wanted := versionOf(want)
	switch {
	case want != "":
		sameVersion := has != nil && wanted != nil && has.Equal(*wanted)
		return image == want || sameVersion
	case component == nodesetup.EtcdComponent:
		return s.Etcd == "" || notation.MinorVersion(has) == s.Etcd
	}

	tag := ":v" + strings.ReplaceAll(s.version.String(), "+", "_") // as kubeadm writes it
	if strings.HasSuffix(image, tag) {
		return true
	}
	return has != nil && has.Equal(*s.version)
}

// find returns the old manifest of a component from the first source that has a usable one.
func (s *search) find(ctx context.Context, component string) (Manifest, error) {
	var reasons []string
	for _, source := range []func(context.Context, string) (Manifest, error){s.backup, s.mirror, s.generate} {
		m, err := source(ctx, component)
		if err == nil {
			m.Component = component
			if m.Manifest, err = s.adapt(component, m.Manifest); err == nil {
				return m, nil
			}
			err = fmt.Errorf("%s cannot be used: %w", m.Source, err)
		}

		if ctx.Err() != nil {
			return Manifest{}, ctx.Err()
		}
		reasons = append(reasons, err.Error())
	}

	err := fmt.Errorf("%w: there is no manifest of %s for Kubernetes v%s: %s", ErrRefused, component, s.version, strings.Join(reasons, "; "))
	if component == nodesetup.EtcdComponent {
		return Manifest{}, hint.New(err, "put the old manifest into this directory on the node: %s", hint.Path(s.node.ownBackup()))
	}
	return Manifest{}, hint.New(err, "install kubeadm v%s on the node and connect with --ssh, or put the old manifest into this directory there: %s",
		s.version, hint.Path(s.node.ownBackup()))
}

// adapt returns an old manifest for this node, and for the version of etcd in it.
func (s *search) adapt(component string, m *staticpod.Manifest) (_ *staticpod.Manifest, err error) {
	if component == nodesetup.APIServerComponent && isEncrypting(s.node.Current[component]) && !isEncrypting(m) {
		return nil, fmt.Errorf("it lacks --%s, so new Secrets would be stored unencrypted", kubeadm.EncryptionFlag)
	}
	if component == nodesetup.EtcdComponent {
		if m, err = withFlagsOf(cmp.Or(notation.MinorVersion(versionOf(Image(m, component))), s.Etcd), m); err != nil {
			return nil, err
		}
	}
	return s.node.Adapt(component, m)
}

func isEncrypting(server *staticpod.Manifest) bool {
	return kubeadm.SafeguardsOf(server).Encryption != ""
}
