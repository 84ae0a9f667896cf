package archivepods

import (
	"cmp"
	"context"
	"encoding/base64"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
)

const manager = "etcd-restore"

// controlPlaneLabel selects the nodes on which archivers run, whatever its value is.
const controlPlaneLabel = "node-role.kubernetes.io/control-plane"

// Cluster is a Kubernetes cluster with archivers.
type Cluster struct {
	kube    kubernetes.Interface
	objects dynamic.Interface

	deployment types.NamespacedName // zero for the DaemonSet of the control plane
}

// Connect returns a client for the cluster. It does not contact the API server yet.
func Connect(config *rest.Config) (*Cluster, error) {
	kube, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	objects, err := dynamic.NewForConfig(config)
	return &Cluster{kube: kube, objects: objects}, err
}

// Data returns the data of the Secret that install has created, or nil if there is none.
func (c *Cluster) Data(ctx context.Context) (map[string][]byte, error) {
	return c.Secret(ctx, c.name())
}

// Secret returns the data of a Secret, or nil if it does not exist.
func (c *Cluster) Secret(ctx context.Context, name string) (map[string][]byte, error) {
	secret, err := c.kube.CoreV1().Secrets(c.namespace()).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	data := map[string][]byte{}
	maps.Copy(data, secret.Data)
	return data, nil
}

// URL returns the URL of the archive to which the archivers write, or "" if none are installed.
func (c *Cluster) URL(ctx context.Context) (string, error) {
	set, err := c.workload(ctx)
	if apierrors.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	url, _ := archiverArguments(set.template.Spec)
	return url, nil
}

// archiverArguments returns the URL of the archive to which a pod writes, and the arguments after it.
func archiverArguments(pod corev1.PodSpec) (url string, rest []string) {
	for _, container := range pod.Containers {
		if args := container.Args; len(args) > 1 && args[0] == "archive" && !strings.HasPrefix(args[1], "-") {
			for _, arg := range args[2:] {
				rest = append(rest, kubeapi.Unescape(arg))
			}
			return kubeapi.Unescape(args[1]), rest
		}
	}
	return "", nil
}

// secretOf returns the name of the Secret with the key and the credentials of an archiver's pod, or "".
func secretOf(pod corev1.PodSpec) string {
	for _, mount := range pod.Containers[0].VolumeMounts {
		for _, volume := range pod.Volumes {
			if volume.Name == mount.Name && volume.Secret != nil && path.Clean(mount.MountPath) == path.Clean(secretDir) {
				return volume.Secret.SecretName
			}
		}
	}
	return ""
}

// Installation describes the archivers in a cluster.
type Installation struct {
	Exists    bool
	URL       string            // of the archive
	Arguments []string          // of the archivers, after the URL
	Secret    string            // name of the Secret that the user has given; "": install has created one
	KeepPKI   bool              // see Config
	Settings  map[string]string // see Config
	Data      map[string][]byte // of the Secret that install has created; nil: there is none

	Image       string // that the user has given; "": the pods run a program on their nodes
	Program     string // see Config
	Ready       int    // number of pods
	Unencrypted bool
	PerNode     bool // see Config

	set map[string]any // the DaemonSet or the Deployment
}

// Installation returns the current installation. Exists is false if there is none.
func (c *Cluster) Installation(ctx context.Context) (is Installation, err error) {
	if is.Data, err = c.Data(ctx); err != nil {
		return is, err
	}

	set, err := c.workload(ctx)
	if apierrors.IsNotFound(err) {
		return is, nil
	}
	if err != nil {
		return is, err
	}

	object, err := kubeapi.PlainObject(set.object)
	if err != nil {
		return is, err
	}

	is.Exists = true
	is.set = object.Object
	is.KeepPKI = hasKeeper(set.template.Spec)
	is.URL, is.Arguments = archiverArguments(set.template.Spec)
	is.Ready = int(set.ready)
	is.Unencrypted = slices.Contains(is.Arguments, "--unencrypted")
	is.PerNode = object.GetAnnotations()[perNode] != ""
	is.Program = kubeapi.ProgramOf(&set.template.Spec)
	if is.Program == "" {
		is.Image = set.template.Spec.Containers[0].Image
	}
	if _, created := set.template.Annotations[secretDigest]; !created {
		is.Secret = secretOf(set.template.Spec)
	}
	is.Settings = map[string]string{}
	variables := set.template.Spec.Containers[0].Env
	first := slices.IndexFunc(variables, func(v corev1.EnvVar) bool { return v.Name == "TMPDIR" }) // earlier ones are etcd's
	for _, v := range variables[first+1:] {
		if v.ValueFrom == nil && !strings.HasPrefix(v.Value, secretDir) && v.Value != keeperStatus {
			is.Settings[v.Name] = v.Value
		}
	}
	return is, nil
}

// Apply creates the objects, or updates existing ones.
func (c *Cluster) Apply(ctx context.Context, objects []*unstructured.Unstructured) error {
	return c.apply(ctx, objects, nil)
}

// Check returns the error with which the API server would refuse Apply. It changes nothing.
func (c *Cluster) Check(ctx context.Context, objects []*unstructured.Unstructured) error {
	return c.apply(ctx, objects, []string{metav1.DryRunAll})
}

func (c *Cluster) apply(ctx context.Context, objects []*unstructured.Unstructured, dryRun []string) error {
	for _, o := range objects {
		if _, err := c.resource(o).Apply(ctx, o.GetName(), o, metav1.ApplyOptions{FieldManager: manager, Force: true, DryRun: dryRun}); err != nil {
			return err
		}
	}
	return nil
}

// resource returns the API for objects of the same kind and namespace as o.
func (c *Cluster) resource(o *unstructured.Unstructured) dynamic.ResourceInterface {
	kind := o.GroupVersionKind()
	return c.objects.Resource(schema.GroupVersionResource{Group: kind.Group, Version: kind.Version, Resource: strings.ToLower(kind.Kind) + "s"}).Namespace(o.GetNamespace())
}

// BringBack undoes Apply: it restores the objects of the earlier installation, and deletes new ones.
func (c *Cluster) BringBack(ctx context.Context, was Installation, applied []*unstructured.Unstructured) error {
	for _, o := range applied {
		old := o.DeepCopy()
		switch {
		case o.GetKind() != "Secret" && was.Exists:
			old.Object["spec"] = was.set["spec"]
		case o.GetKind() == "Secret" && was.Data != nil:
			data := map[string]any{}
			for name, value := range was.Data {
				data[name] = base64.StdEncoding.EncodeToString(value)
			}
			old.Object["data"] = data
		default:
			if err := c.resource(o).Delete(ctx, o.GetName(), metav1.DeleteOptions{}); err != nil && !apierrors.IsNotFound(err) {
				return err
			}
			continue
		}

		if err := c.Apply(ctx, []*unstructured.Unstructured{old}); err != nil {
			return err
		}
	}
	return nil
}

// External describes how archivers connect to etcd. The files of the client certificate are on every control-plane node.
// Empty fields have kubeadm's defaults for a stacked etcd.
type External struct {
	Endpoints                 []string
	CAFile, CertFile, KeyFile string
}

// PKI returns the directory with the certificates of the control plane, or "" if kubeadm's configuration does
// not contain one.
func (c *Cluster) PKI(ctx context.Context) (string, error) {
	config, err := c.kubeadm(ctx)
	return strings.TrimSuffix(config.CertificatesDir, "/"), err
}

// External returns the cluster's external etcd. The result is empty if kubeadm has created the etcd.
func (c *Cluster) External(ctx context.Context) (External, error) {
	config, err := c.kubeadm(ctx)
	return External(config.Etcd.External), err
}

func (c *Cluster) kubeadm(ctx context.Context) (config kubeapi.ClusterConfiguration, err error) {
	stored, err := c.kube.CoreV1().ConfigMaps(Namespace).Get(ctx, "kubeadm-config", metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return config, nil
	}
	if err != nil {
		return config, err
	}
	if config, err = kubeapi.ParseClusterConfiguration([]byte(stored.Data["ClusterConfiguration"])); err != nil {
		return config, fmt.Errorf("configmap kubeadm-config: %w", err)
	}
	return config, nil
}

// Image returns the image of the API servers. Every control-plane node has this image or can pull it, and it
// contains the CA certificates for public stores. There may be no pod with it: the API server has just
// started and does not know its own pod yet, or systemd runs it. Then Image returns the image that kubeadm
// would use.
func (c *Cluster) Image(ctx context.Context) (string, error) {
	pods, err := c.kube.CoreV1().Pods(Namespace).List(ctx, metav1.ListOptions{LabelSelector: "component=kube-apiserver"})
	if err != nil {
		return "", err
	}
	for _, pod := range pods.Items {
		for _, c := range pod.Spec.Containers { // admission may have added others to the mirror pod
			if pod.Status.Phase == corev1.PodRunning && (c.Name == "kube-apiserver" || len(pod.Spec.Containers) == 1) {
				return c.Image, nil
			}
		}
	}

	config, err := c.kubeadm(ctx)
	if err != nil {
		return "", err
	}

	server, err := c.kube.Discovery().ServerVersion()
	if err != nil {
		return "", err
	}
	version, _, _ := strings.Cut(server.GitVersion, "+")
	return cmp.Or(config.ImageRepository, "registry.k8s.io") + "/kube-apiserver:" + version, nil
}

// ControlPlanePods returns the mirror pods of etcd and of the API servers. It leaves out those of workers, because any
// kubelet can create a mirror pod with these labels.
func (c *Cluster) ControlPlanePods(ctx context.Context) ([]corev1.Pod, error) {
	nodes, err := c.kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: controlPlaneLabel})
	if err != nil {
		return nil, err
	}
	pods, err := c.kube.CoreV1().Pods(Namespace).List(ctx, metav1.ListOptions{LabelSelector: "component in (etcd,kube-apiserver),tier=control-plane"})
	if err != nil {
		return nil, err
	}

	return slices.DeleteFunc(pods.Items, func(pod corev1.Pod) bool {
		onControlPlane := slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool { return n.Name == pod.Spec.NodeName })
		isMirror := pod.Annotations[corev1.MirrorPodAnnotationKey] != ""
		return !onControlPlane || !isMirror || pod.Name != pod.Labels["component"]+"-"+pod.Spec.NodeName
	}), nil
}

// Installed reports whether the cluster has archivers.
func (c *Cluster) Installed(ctx context.Context) (bool, error) {
	_, err := c.workload(ctx)
	if apierrors.IsNotFound(err) {
		return false, nil
	}
	return err == nil, err
}

// Remove deletes the archivers, and returns the names of the deleted objects.
func (c *Cluster) Remove(ctx context.Context) (removed []string, err error) {
	kind := "daemonset/"
	remove := c.kube.AppsV1().DaemonSets(Namespace).Delete
	if c.isDeployment() {
		kind = "deployment/"
		remove = c.kube.AppsV1().Deployments(c.namespace()).Delete
	}

	existed, _ := c.Installed(ctx) // a deletion that is repeated after a lost answer finds nothing
	err = remove(ctx, c.name(), metav1.DeleteOptions{})
	if err != nil && !apierrors.IsNotFound(err) {
		return nil, err
	}
	if err == nil || existed {
		removed = append(removed, kind+c.name())
	}

	secret, err := c.kube.CoreV1().Secrets(c.namespace()).Get(ctx, c.name(), metav1.GetOptions{})
	if err == nil && secret.Labels["app.kubernetes.io/managed-by"] == manager { // keep a Secret that the user has created
		err = c.kube.CoreV1().Secrets(c.namespace()).Delete(ctx, c.name(), metav1.DeleteOptions{})
		if err == nil || apierrors.IsNotFound(err) {
			removed = append(removed, "secret/"+c.name())
		}
	}
	if apierrors.IsNotFound(err) {
		err = nil
	}
	return removed, err
}
