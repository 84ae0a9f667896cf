package nodefix

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/restore/evidence"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// fit returns a manifest as it may go into the kubelet's directory, or why it does not fit the node. mirror may be nil.
func (n *Node) fit(ctx context.Context, m *staticpod.Manifest, component string, mirror *kubeadm.Mirror) (*staticpod.Manifest, error) {
	c, err := m.Program(component)
	if err != nil {
		return nil, err
	}
	isOwn := func(address string) bool { // an API server can advertise an address that leads to the machine
		return mirror != nil && node.ForeignAddress(mirror.Container(component), component) == address
	}
	if address := node.ForeignAddress(*c, component); address != "" && !isOwn(address) {
		return nil, fmt.Errorf("the machine does not have its address %s", address)
	}
	if component != nodesetup.EtcdComponent {
		return m, n.checkVersion(ctx, c.Image, mirror)
	}

	etcd := node.EtcdOf(staticpod.File{Manifest: m})
	if err := n.checkEtcd(ctx, etcd, mirror); err != nil {
		return nil, err
	}
	if etcd.ForceNewCluster {
		return m.WithContainer(c.WithFlag("force-new-cluster", ""))
	}
	return m, nil
}

// checkVersion returns an error if an image of Kubernetes is from before or after an upgrade.
func (n *Node) checkVersion(ctx context.Context, image string, mirror *kubeadm.Mirror) error {
	current := n.Setup.Versions.Kubernetes
	if mirror != nil {
		current = notation.ImageTag(mirror.Image)
	}
	if current == "" {
		current = kubeadm.Version(n.StoredConfig(ctx, n.Host))
	}

	want := notation.MinorVersion(notation.ParseVersion(current))
	have := notation.MinorVersion(notation.VersionOfImage(image))
	if want != "" && have != "" && want != have {
		return fmt.Errorf("it has Kubernetes %s, and the cluster has %s", have, want)
	}
	return nil
}

// checkEtcd returns an error unless an etcd would continue the node's member: with its current data, its name, its peer URL, and
// the version of that data. Another version would upgrade the data permanently, or refuse it.
func (n *Node) checkEtcd(ctx context.Context, e node.Etcd, mirror *kubeadm.Mirror) error {
	if err := cmp.Or(e.Err, e.FlagsErr, e.StorageErr); err != nil {
		return err
	}
	dir := e.Storage.Data.HostPath()
	data, err := n.currentData(dir)
	if err != nil {
		return err
	}
	if err := checkMember(e, data); err != nil {
		return err
	}
	if err := n.checkWAL(e); err != nil {
		return err
	}

	have := notation.MinorVersion(e.Version)
	want := node.VersionOfData(ctx, n.Host.Path(dir))
	hasRun := mirror != nil && mirror.Ready && mirror.Image == e.Container.Image
	switch {
	case have != "" && want != "" && have != want:
		return fmt.Errorf("it has etcd %s, and the data is from etcd %s", have, want)
	case (have == "" || want == "") && !hasRun:
		return fmt.Errorf("it is not known whether %s has the version of the data", e.Container.Image)
	}
	return nil
}

// currentData returns the content of a directory if that has the member's newest data.
func (n *Node) currentData(dir string) (evidence.Source, error) {
	d := &n.Data
	if err := cmp.Or(d.Err, d.SourceErr); err != nil {
		return evidence.Source{}, fmt.Errorf("etcd has no readable data: %w", err)
	}
	if dir == d.Dir.Path {
		return d.Source, nil
	}

	for _, f := range d.Found { // a backup copy of the directory can have newer file times
		sameMember := f.Source.ClusterID == d.Source.ClusterID && f.Source.MemberID == d.Source.MemberID
		sameState := f.Source.ConsistentIndex >= d.Source.ConsistentIndex && f.Source.Proven >= d.Source.Proven
		if f.Path == dir && !f.Replaced && sameMember && sameState {
			return f.Source, nil
		}
	}
	return evidence.Source{}, fmt.Errorf("it names %s, and the data that was written last is in %s", dir, d.Dir.Path)
}

// checkMember returns an error if data belongs to a member with another name or peer URL.
func checkMember(e node.Etcd, data evidence.Source) error {
	at := slices.IndexFunc(data.Members, func(m schema.Member) bool { return m.ID == data.MemberID })
	if at < 0 {
		return errors.New("the data does not show its member")
	}

	member := data.Members[at]
	isDefault := len(data.Members) == 1 && slices.ContainsFunc(member.PeerURLs, notation.IsLoopbackURL) // etcdutl has restored it without flags
	switch {
	case isDefault:
	case member.Name != "" && member.Name != e.Name:
		return fmt.Errorf("it is for the member %s, and the data is of %s", e.Name, member.Name)
	case !schema.SharesURL(member.PeerURLs, e.PeerURLs):
		return fmt.Errorf("it has the peer URL %s, and the data has %s", strings.Join(e.PeerURLs, ","), strings.Join(member.PeerURLs, ","))
	}
	return nil
}

// checkWAL returns an error if etcd would not find the WAL of the data. It would then start a new cluster.
func (n *Node) checkWAL(e node.Etcd) error {
	var named, found string
	if e.Storage.WAL != nil {
		named = e.Storage.WAL.HostPath()
	}
	if n.Data.WAL != nil {
		found = n.Data.WAL.Path
	}
	if named != found {
		return fmt.Errorf("it has the WAL in %s, but that is in %s", cmp.Or(named, "the data directory"), cmp.Or(found, "the data directory"))
	}
	return nil
}
