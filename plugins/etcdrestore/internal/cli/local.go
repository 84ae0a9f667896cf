package cli

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/cert"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// AnnotationNeverLocal marks commands that never assume --local, because they store the flag, or because it changes what they do.
const AnnotationNeverLocal = "never-local"

// Machine is the machine on which the user has typed a command.
type Machine struct {
	Node   kubeadm.Node
	IsRoot bool
}

// ThisMachine returns the machine of this process.
func ThisMachine() Machine {
	return Machine{IsRoot: os.Geteuid() == 0}
}

// AssumeLocal sets --local if the machine is a control-plane node, and the command has no other way to its cluster.
func (m Machine) AssumeLocal(cmd *cobra.Command, streams Streams, opts *Options) error {
	if !lacksNodeFlags(cmd) || !disk.Exists(m.Node.Path(nodesetup.KubernetesDir)) {
		return nil
	}
	m.Node = m.Node.Read()
	if !m.isControlPlaneNode() {
		return nil
	}

	opts.controlPlaneNode = &m
	if !m.IsRoot {
		return nil
	}

	o := &ClusterOptions{Options: opts, Streams: streams}
	why := m.whyLocal(cmd.Context(), o)
	if why == "" {
		return nil
	}

	if o.Format == Text {
		o.Note("using --local: this is a control-plane node, and " + why)
		o.Note("if you add --ssh for other nodes, add --local, too") // hints only say "add --ssh", which ends the assumption
	}
	opts.assumedLocal = true
	return cmd.Flags().Set("local", "true")
}

// listsClusters reports whether the kubeconfig has clusters. Without a current context, the user may mean any of them.
func (o *Options) listsClusters() bool {
	raw, err := o.rawKubeconfig()
	return err != nil || len(raw.Clusters) > 0
}

// watchUnasked lets commands find the nodes that an assumed --local leaves out. nodes only has this machine.
func (o *ClusterOptions) watchUnasked(ctx context.Context, nodes *fleet.Nodes) {
	again := func(hosts ...string) string {
		var logins []string
		for _, host := range hosts {
			logins = append(logins, "root@"+host)
		}
		return hint.Plugin("").Shell(hint.TargetOf(ctx).Line).Switch("local").Via(OverSSH(logins...)).For(o)
	}
	fleet.AssumeLocal(ctx, nodes, again)
}

// lacksNodeFlags reports whether a command connects to nodes, and no typed or stored flag says how.
func lacksNodeFlags(cmd *cobra.Command) bool {
	flags := cmd.Flags()
	if _, never := cmd.Annotations[AnnotationNeverLocal]; never || flags.Lookup("ssh") == nil {
		return false
	}
	return !flags.Changed("ssh") && !flags.Changed("local") && !flags.Changed("statefulset")
}

// isControlPlaneNode also recognizes a node whose manifests were moved aside.
func (m Machine) isControlPlaneNode() bool {
	if disk.Exists(filepath.Join(m.Node.ManifestFolder(), "kube-apiserver.yaml")) {
		return true
	}
	return disk.Exists(m.Node.PKI("apiserver.crt")) && disk.Exists(m.Node.KubeletConfig())
}

// whyLocal returns the reason to assume --local, or "" if the user may mean another cluster, or its API server may work.
func (m Machine) whyLocal(ctx context.Context, o *ClusterOptions) string {
	config, err := o.RESTConfig()
	if errors.Is(err, errNoKubeconfig) && !o.namesCluster() && !o.listsClusters() {
		return "there is no kubeconfig"
	}
	if err == nil && m.belongsTo(config) && isDown(ctx, config) {
		return "its API server is down"
	}
	return ""
}

// belongsTo reports whether the certificate of this node's API server has the address and the CA of a kubeconfig. The CA alone
// proves nothing, because clusters can share one. The certificate may have expired.
func (m Machine) belongsTo(config *rest.Config) bool {
	text, err := bounded.ReadFile(m.Node.PKI("apiserver.crt"), bounded.File)
	if err != nil {
		return false
	}
	chain, err := cert.ParseCertsPEM(text)
	if err != nil {
		return false
	}

	server, err := url.Parse(config.Host)
	if err != nil {
		return false
	}
	if chain[0].VerifyHostname(server.Hostname()) != nil {
		return false
	}

	authorities, err := cert.ParseCertsPEM(trustedCAs(config))
	if err != nil {
		return false
	}
	for _, ca := range authorities {
		if chain[0].CheckSignatureFrom(ca) == nil {
			return true
		}
	}
	return false
}

// trustedCAs returns the CA certificates of a kubeconfig as PEM, or nil.
func trustedCAs(config *rest.Config) []byte {
	if len(config.CAData) > 0 || config.CAFile == "" {
		return config.CAData
	}
	certificates, _ := bounded.ReadFile(config.CAFile, bounded.File) // the first request reports an unreadable file
	return certificates
}

// isDown reports whether an API server does not answer, or cannot reach etcd. Other requests may be answered from its cache.
func isDown(ctx context.Context, config *rest.Config) bool {
	client, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return false
	}
	_, err = AskServer(ctx, config.Host, client.RESTClient().Get().AbsPath("/readyz/etcd").DoRaw)
	if answer, is := errors.AsType[*apierrors.StatusError](err); is {
		return answer.Status().Code >= http.StatusInternalServerError
	}
	return err != nil && !errors.Is(err, ErrProxy)
}

// SuggestLocal prints the user's command with --local, if it has failed to get helper pods on a control-plane node.
func SuggestLocal(ctx context.Context, streams Streams, o *Options) {
	forScript := o.Format != Text || o.Progress == output.ProgressJSON
	if o.controlPlaneNode == nil || !o.podsFailed || forScript {
		return
	}
	line := hint.Plugin("").Shell(hint.TargetOf(ctx).Line).Switch("local").Via("").For(o)
	if !o.controlPlaneNode.IsRoot {
		line = "sudo " + line
	}
	fmt.Fprintf(streams.ErrOut, "This machine is a control-plane node. If you mean its cluster, run:\n  %s\n", output.Clean(line))
}
