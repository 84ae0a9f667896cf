package cluster

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/kubernetes"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// A downgrade does not change the kubelets. Kubernetes does not support one with a newer minor version than the API
// server, so the user gets the commands that take them back.

// shownKubelets is the number of kubelets that a text names.
const shownKubelets = 10

// findKubelets asks the API server for the kubelets that are newer than a version. unavailable is the reason why the API
// server has not answered before, or "".
func findKubelets(ctx context.Context, o *cli.ClusterOptions, than, unavailable string) *clusterrestore.Kubelets {
	if unavailable != "" {
		return &clusterrestore.Kubelets{Newer: []clusterrestore.Kubelet{}, Unknown: unavailable}
	}
	nodes, err := listKubelets(ctx, o)
	if err != nil {
		return &clusterrestore.Kubelets{Newer: []clusterrestore.Kubelet{}, Unknown: err.Error()}
	}
	return newerKubelets(nodes, than)
}

func listKubelets(ctx context.Context, o *cli.ClusterOptions) ([]kubeapi.Kubelet, error) {
	config, err := o.RESTConfig()
	if err != nil {
		return nil, err
	}
	client, err := kubernetes.NewForConfig(cli.ForManyRequests(config))
	if err != nil {
		return nil, err
	}
	if err := cli.AwaitServer(ctx, config); err != nil {
		return nil, err
	}
	all, err := kubeapi.Kubelets(ctx, client, 10*time.Second)
	return all, cli.PlainError(config.Host, err)
}

func newerKubelets(nodes []kubeapi.Kubelet, than string) *clusterrestore.Kubelets {
	k := &clusterrestore.Kubelets{Newer: []clusterrestore.Kubelet{}}
	server, err := version.ParseMajorMinor(than)
	if err != nil {
		k.Unknown = err.Error()
		return k
	}

	var unreported []string
	for _, n := range nodes {
		if v, err := version.ParseMajorMinor(n.Version); err != nil {
			unreported = append(unreported, n.Node)
		} else if server.LessThan(v) {
			k.Newer = append(k.Newer, clusterrestore.Kubelet{Node: n.Node, Version: n.Version, OS: n.OS})
		}
	}

	if len(unreported) > 0 {
		k.Unknown = "no version is reported by " + notation.Some(unreported, shownKubelets)
	}
	return k
}

// packageManager is a package manager, with the repository of the Kubernetes project as its documentation sets it up.
type packageManager struct {
	name       string
	systems    *regexp.Regexp // matches the operating systems that use it
	repository string         // file with the URL, which contains a minor version
	install    string         // format of the command, with a version
}

func packageManagers() []packageManager {
	return []packageManager{
		{
			"apt", regexp.MustCompile(`(?i)debian|ubuntu`), "/etc/apt/sources.list.d/kubernetes.list",
			"apt-get update && apt-get install -y --allow-downgrades --allow-change-held-packages 'kubeadm=%[1]s-*' 'kubelet=%[1]s-*' && apt-mark hold kubeadm kubelet",
		},
		{
			"dnf", regexp.MustCompile(`(?i)red hat enterprise linux [0-9]|centos|rocky|almalinux|oracle|fedora linux|amazon linux 20`), "/etc/yum.repos.d/kubernetes.repo",
			"dnf install -y --refresh --setopt=disable_excludes=kubernetes kubeadm-%[1]s kubelet-%[1]s",
		},
	}
}

// commands returns the commands that install a version on a node.
func (m packageManager) commands(v *version.Version) []string {
	return []string{
		fmt.Sprintf("sed -i 's,:/v1\\.[0-9]*/,:/v%d.%d/,' %s", v.Major(), v.Minor(), m.repository),
		fmt.Sprintf(m.install, v.String()),
	}
}

// restoreSocket gives the kubelet its flag --container-runtime-endpoint back. kubeadm 1.34 moves the value into a file that
// older versions ignore, so that the kubelet would look for containerd's socket.
const restoreSocket = `(cd ` + nodesetup.DefaultKubeletDir + ` && ! grep -q container-runtime-endpoint kubeadm-flags.env && socket=$(grep -o 'unix://[^"]*' instance-config.yaml) && ` +
	`sed -i "s,^KUBELET_KUBEADM_ARGS=.,&--container-runtime-endpoint=$socket ," kubeadm-flags.env) || true`

// printKubelets adds the kubelets that are newer than a version, with the commands that take them back.
func printKubelets(p *output.Page, k *clusterrestore.Kubelets, to string) {
	if k == nil {
		return
	}
	v, err := version.ParseGeneric(to)
	if err != nil {
		return
	}
	if len(k.Newer) == 0 && k.Unknown == "" {
		p.Section("No kubelet is newer than Kubernetes %s.", to)
		return
	}

	p.Section("Kubelets that are newer than Kubernetes %s are not supported", to)
	managers := packageManagers()
	needed := map[string]bool{}
	for i, kubelet := range k.Newer {
		with := "its package manager is not known"
		if at := slices.IndexFunc(managers, func(m packageManager) bool { return m.systems.MatchString(kubelet.OS) }); at >= 0 {
			with = "use " + managers[at].name
			needed[managers[at].name] = true
		} else {
			needed[""] = true
		}
		if i < shownKubelets {
			p.Fact(kubelet.Node, "%s: %s", strings.TrimSpace(kubelet.Version+output.Prefixed(" on ", kubelet.OS)), with)
		}
	}

	if more := len(k.Newer) - shownKubelets; more > 0 {
		p.Fact(fmt.Sprint(more, " more"), "to list all versions: kubectl get nodes -o wide")
	}
	if k.Unknown != "" {
		p.Fact("Unknown:", "%s. A minute after the restore, this command shows all versions: kubectl get nodes", k.Unknown)
		needed[""] = true
	}

	p.Line("When the control plane runs %s, downgrade one node at a time. These commands expect the package repository of the Kubernetes project:", to)
	p.Command("kubectl drain NODE --ignore-daemonsets")
	for _, m := range managers {
		if needed[m.name] || needed[""] {
			p.Command("# on the node as root, with " + m.name + ":")
			for _, command := range m.commands(v) {
				p.Command(command)
			}
		}
	}

	p.Command("# then, still on the node:")
	if v.LessThan(version.MajorMinor(1, 34)) {
		p.Command(restoreSocket)
	}
	p.Command("kubeadm upgrade node phase kubelet-config")
	p.Command("systemctl daemon-reload && systemctl restart kubelet")
	p.Command("# on this machine:")
	p.Command("kubectl uncordon NODE")
}
