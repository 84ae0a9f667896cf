package nodefix

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"path"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
)

// planPublishDataDir stores etcd's data directory in kubeadm-config, from which an upgrade writes the manifest. The caller has checked
// that all members use this path.
func planPublishDataDir(_ context.Context, n *Node, _ decision.PublishDataDir) (*Plan, error) {
	e := &n.Etcd
	if err := errors.Join(e.Err, e.StorageErr); err != nil {
		return nil, err
	}
	if !e.Runner().LikeKubeadm() || e.Storage.WAL != nil || e.Storage.Data.Below != "" {
		return nil, refuse("etcd.local.dataDir alone does not describe where this etcd has its data")
	}

	dir := e.Storage.Data.HostPath()
	edit := func(config []byte) ([]byte, error) {
		var settings map[string]any
		if err := yaml.Unmarshal(config, &settings); err != nil || len(settings) == 0 {
			return nil, errors.Join(kubeadm.ErrConfig, err)
		}
		if kubeadm.ConfiguredFlag(settings, nodesetup.EtcdComponent, "data-dir") != "" {
			return nil, refuse("etcd.local.extraArgs has a data-dir")
		}
		return kubeadm.SetDataDir(config, dir)
	}

	p := &Plan{Does: "set etcd.local.dataDir in kubeadm-config to " + dir, Effect: changing(kubeadmConfig)}
	p.Do = func(ctx context.Context, keep string) error {
		return n.askServer(ctx, func(c *apiserver.Client, ctx context.Context) error { return editKubeadmConfig(ctx, c, keep, edit) })
	}
	return p, nil
}

// planPublishAddress stores the address in etcd's flags in the member list, and in the ConfigMaps that have the member's old address.
func planPublishAddress(_ context.Context, n *Node, _ decision.PublishAddress) (*Plan, error) {
	members := n.Data.Source.Members
	if len(members) != 1 || len(n.Etcd.PeerURLs) == 0 {
		return nil, refuse("it is only for a cluster of one member")
	}

	urls := strings.Join(n.Etcd.PeerURLs, ",")
	m := move{hostOf(strings.Join(members[0].PeerURLs, ",")), hostOf(urls)}
	from, _ := netip.ParseAddr(m.from) // invalid for a name
	_, _, noServer := n.Component(nodesetup.APIServerComponent)
	hasMoved := from.IsGlobalUnicast() && m.from != m.to && !node.HasAddress(from) && noServer == nil

	p := &Plan{Does: "store the peer URL " + urls + " in the member list", Effect: changing(memberList)}
	if hasMoved {
		p.Changes = append(p.Changes, kubeadmConfig, "the ConfigMaps kube-proxy and cluster-info")
		p.Lines = []string{fmt.Sprintf("replace %s by %s in the ConfigMaps kubeadm-config, kube-proxy and cluster-info, and restart kube-proxy", m.from, m.to)}
	}
	p.Do = func(ctx context.Context, keep string) error {
		if hasMoved {
			if err := n.askServer(ctx, func(c *apiserver.Client, ctx context.Context) error { return m.publish(ctx, c, keep) }); err != nil {
				return err
			}
		}
		return n.withEtcd(ctx, func(client *etcdclient.Client, endpoint string) error {
			return client.SetPeerURLs(ctx, endpoint, members[0].ID, n.Etcd.PeerURLs)
		})
	}
	return p, nil
}

// publish replaces the address in kubeadm's ConfigMaps.
func (m move) publish(ctx context.Context, c *apiserver.Client, keep string) error {
	const proxy = "kube-proxy"
	restart := false
	for _, object := range [][2]string{{kubeadm.ConfigNamespace, kubeadm.ConfigMap}, {metav1.NamespacePublic, "cluster-info"}, {metav1.NamespaceSystem, proxy}} {
		name := object[1]
		err := editConfigMap(ctx, c, keep, object[0], name, func(_ string, value []byte) ([]byte, error) {
			value = m.apply(value)
			if name == proxy && (move{m.to, m.from}).changes(value) { // also if an interrupted attempt has changed it
				restart = true
			}
			return value, nil
		})
		if err != nil {
			return err
		}
	}

	if !restart {
		return nil
	}
	return c.RestartProxies(ctx)
}

func editKubeadmConfig(ctx context.Context, c *apiserver.Client, keep string, edit func([]byte) ([]byte, error)) error {
	return editConfigMap(ctx, c, keep, kubeadm.ConfigNamespace, kubeadm.ConfigMap, func(key string, value []byte) ([]byte, error) {
		if key != kubeadm.ConfigKey {
			return value, nil
		}
		return edit(value)
	})
}

// editConfigMap changes the values of a ConfigMap, and keeps a copy of each old value.
func editConfigMap(ctx context.Context, c *apiserver.Client, keep, namespace, name string, edit func(key string, value []byte) ([]byte, error)) error {
	return c.EditConfigMap(ctx, namespace, name, func(key, value string) (string, error) {
		edited, err := edit(key, []byte(value))
		if err != nil || string(edited) == value {
			return value, err
		}
		return string(edited), keepText(keep, path.Join(node.KeptConfigMaps, name, path.Base(key)), []byte(value))
	})
}

// access returns the way to the node's own API server.
func (n *Node) access() (apiserver.Access, error) {
	file, _, err := n.Component(nodesetup.APIServerComponent)
	if err != nil {
		return apiserver.Access{}, err
	}
	server, err := apiserver.LocalServer(file.Manifest)
	return apiserver.Access{Server: server, Kubeconfigs: n.Host.AdminConfigs()}, err
}

// askServer calls ask when the node's API server is ready.
func (n *Node) askServer(ctx context.Context, ask func(*apiserver.Client, context.Context) error) error {
	access, err := n.access()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, readyTimeout)
	defer cancel()
	return access.AskReady(ctx, ask)
}
