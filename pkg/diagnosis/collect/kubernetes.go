package collect

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/kubernetes"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
)

// podSelector selects the pods of etcd and of the API server by kubeadm's labels.
const podSelector = "component in (etcd,kube-apiserver),tier=control-plane"

// AskControlPlane asks an API server about the control plane. It returns an error only if the nodes cannot be
// listed. Other errors are stored in Errors.
func AskControlPlane(ctx context.Context, server string, client kubernetes.Interface) (*topology.Kubernetes, error) {
	k := &topology.Kubernetes{Server: server, Nodes: []topology.KubeNode{}, Pods: []topology.EtcdPod{}}
	nodes, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: topology.ControlPlaneLabel})
	if err != nil {
		return nil, fmt.Errorf("list the control-plane nodes: %w", err)
	}
	for i := range nodes.Items {
		k.Nodes = append(k.Nodes, kubeNode(&nodes.Items[i]))
		k.ClusterAPI = cmp.Or(k.ClusterAPI, nodesetup.ManagedClusterOf(nodes.Items[i].Annotations))
	}
	askIdentity(ctx, client, k)

	selection := metav1.ListOptions{LabelSelector: podSelector}
	if len(k.Nodes) > 0 { // otherwise etcd may have lost its data, which the cache would hide
		selection.ResourceVersion = "0" // from the cache, because etcd would have to send several pods for each worker
	}
	pods, err := client.CoreV1().Pods(metav1.NamespaceSystem).List(ctx, selection)
	if err != nil {
		k.Errors = append(k.Errors, fmt.Sprintf("list the etcd pods: %v", err))
	} else {
		k.Pods = etcdPods(pods.Items)
		askUnlabeled(ctx, client, k, pods.Items)
	}

	config, err := client.CoreV1().ConfigMaps(kubeadm.ConfigNamespace).Get(ctx, kubeadm.ConfigMap, metav1.GetOptions{})
	if len(k.Nodes) == 0 && apierrors.IsNotFound(err) {
		others, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{Limit: 1})
		k.Outside = err == nil && len(others.Items) > 0
		k.Emptied = !k.Outside
	}
	if err == nil {
		err = readConfig(k, config.Data[kubeadm.ConfigKey])
	}
	if err != nil && (len(k.Pods) > 0 || !apierrors.IsNotFound(err)) { // else kubeadm did not create this cluster
		k.Errors = append(k.Errors, fmt.Sprintf("read kubeadm's configuration: %v", err))
	}

	return k, nil
}

// askUnlabeled looks up the Nodes that run these pods of the control plane, and that are not in k.Nodes.
func askUnlabeled(ctx context.Context, client kubernetes.Interface, k *topology.Kubernetes, pods []corev1.Pod) {
	asked := map[string]bool{"": true} // a pod that is not scheduled has no node
	for _, n := range k.Nodes {
		asked[n.Name] = true
	}

	for i := range pods {
		name := pods[i].Spec.NodeName
		if asked[name] {
			continue
		}
		asked[name] = true

		// A list needs no other permission than the list of the control-plane nodes.
		byName := metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector(metav1.ObjectNameField, name).String()}
		nodes, err := client.CoreV1().Nodes().List(ctx, byName)
		if err != nil {
			k.Errors = append(k.Errors, fmt.Sprintf("look up the node %s: %v", name, err))
			return
		}

		if at := slices.IndexFunc(nodes.Items, func(n corev1.Node) bool { return n.Name == name }); at >= 0 {
			k.Unlabeled = append(k.Unlabeled, kubeNode(&nodes.Items[at]))
		}
	}
}

func kubeNode(n *corev1.Node) topology.KubeNode {
	k := topology.KubeNode{Name: n.Name, Ready: kubeapi.IsNodeReady(n), Addresses: []string{}}
	for _, a := range n.Status.Addresses {
		k.Addresses = append(k.Addresses, a.Address)
	}
	for _, c := range n.Status.Conditions {
		isPressure := c.Type == corev1.NodeDiskPressure || c.Type == corev1.NodeMemoryPressure || c.Type == corev1.NodePIDPressure
		if isPressure && c.Status == corev1.ConditionTrue {
			k.Pressures = append(k.Pressures, string(c.Type))
		}
	}
	k.Tainted = slices.ContainsFunc(n.Spec.Taints, func(t corev1.Taint) bool { return t.Key == topology.ControlPlaneLabel })
	return k
}

// readConfig reads the relevant part of a ClusterConfiguration.
func readConfig(k *topology.Kubernetes, text string) error {
	config, err := kubeapi.ParseClusterConfiguration([]byte(text))
	if err != nil {
		return fmt.Errorf("%w: %s", kubeadm.ErrConfig, firstLine(err.Error()))
	}

	k.Cluster = config.ClusterName
	k.DataDir = config.Etcd.Local.DataDir
	if dir, err := kubeadm.DataDir([]byte(text)); err == nil { // with kubeadm's default
		k.DataDir = dir
	}
	k.DataDirOmitted = kubeadm.OmitsDataDir([]byte(text))
	k.External = config.Etcd.External.Endpoints
	k.Version = config.KubernetesVersion
	k.EtcdServers = kubeadm.EtcdServers([]byte(text))
	return nil
}

func firstLine(s string) string {
	line, _, _ := strings.Cut(s, "\n")
	return line
}
