package large

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"path"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
)

// PodsPerWorker is the ratio of the limits of Kubernetes. Each pod of a worker belongs to another application.
const PodsPerWorker = 30

// object is an object with the directory of its resource in etcd.
type object struct {
	dir     string
	content interface {
		runtime.Object
		metav1.Object
	}
}

func (o object) key() string {
	return path.Join("/registry", o.dir, o.content.GetNamespace(), o.content.GetName())
}

// digest returns digits that do not compress.
func digest(of ...any) string { return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, of...))) }

func meta(namespace, name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Namespace: namespace, Name: name, UID: types.UID(digest(namespace, name)[:36]), CreationTimestamp: metav1.Unix(1e9, 0)}
}

// namespaceOf returns the namespace of an application. Each has a tenth of all pods.
func namespaceOf(app int) string {
	if app < 3 {
		return metav1.NamespaceSystem
	}
	return fmt.Sprint("team-", app/3)
}

func namespace(name string) object {
	return object{"namespaces", &corev1.Namespace{ObjectMeta: meta("", name), Status: corev1.NamespaceStatus{Phase: corev1.NamespaceActive}}}
}

func configMap(name string) object {
	return object{"configmaps", &corev1.ConfigMap{ObjectMeta: meta("default", name), Data: map[string]string{"a": "b"}}}
}

func daemonSet(app int) *appsv1.DaemonSet {
	name := fmt.Sprint("app", app)
	labels := map[string]string{"app": name}
	main := corev1.Container{Name: "main", Image: "example.com/" + name + ":1"}
	var volumes []corev1.Volume
	for i := range 6 {
		volume := fmt.Sprint("volume-", i)
		main.Env = append(main.Env, corev1.EnvVar{Name: fmt.Sprint("SETTING_", i), Value: digest(app, i)})
		main.VolumeMounts = append(main.VolumeMounts, corev1.VolumeMount{Name: volume, MountPath: "/mnt/" + volume})
		volumes = append(volumes, corev1.Volume{Name: volume, VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}})
	}
	return &appsv1.DaemonSet{ObjectMeta: meta(namespaceOf(app), name), Spec: appsv1.DaemonSetSpec{
		Selector: &metav1.LabelSelector{MatchLabels: labels},
		Template: corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: labels},
			Spec:       corev1.PodSpec{Containers: []corev1.Container{main}, Volumes: volumes, NodeSelector: map[string]string{"pool": "large"}},
		},
	}}
}

// Worker returns the name of a worker.
func Worker(n int) string { return fmt.Sprintf("worker-%04d", n) }

func pod(worker, app int) object {
	set := daemonSet(app)
	p := &corev1.Pod{ObjectMeta: meta(set.Namespace, set.Name+"-"+digest(worker, app)[:10]), Spec: set.Spec.Template.Spec}
	p.Labels, p.Spec.NodeName, p.Status.Phase = set.Spec.Template.Labels, Worker(worker), corev1.PodRunning
	p.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("DaemonSet"))}
	for _, kind := range []corev1.PodConditionType{corev1.PodInitialized, corev1.PodReady, corev1.ContainersReady, corev1.PodScheduled} {
		p.Status.Conditions = append(p.Status.Conditions, corev1.PodCondition{Type: kind, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now()})
	}
	p.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "main", Ready: true, ImageID: "sha256:" + digest(app), ContainerID: "containerd://" + digest(p.Name)}}
	return object{"pods", p}
}

func (c *Cluster) node(worker int, ready corev1.ConditionStatus, heartbeat time.Time) object {
	n := &corev1.Node{ObjectMeta: meta("", Worker(worker))}
	n.Labels = map[string]string{corev1.LabelHostname: n.Name, "pool": "large"}
	n.Spec.PodCIDRs = []string{fmt.Sprintf("10.%d.%d.0/24", 128+worker/256, worker%256)}
	n.Status.Capacity = corev1.ResourceList{"cpu": resource.MustParse("16"), "memory": resource.MustParse("64Gi"), "pods": resource.MustParse("110")}
	n.Status.NodeInfo = corev1.NodeSystemInfo{Architecture: "amd64", KubeletVersion: c.version, MachineID: digest(worker)[:32], OSImage: "Debian GNU/Linux"}
	for _, kind := range []corev1.NodeConditionType{corev1.NodeReady, corev1.NodeMemoryPressure, corev1.NodeDiskPressure, corev1.NodePIDPressure} {
		n.Status.Conditions = append(n.Status.Conditions, corev1.NodeCondition{Type: kind, Status: corev1.ConditionFalse, LastHeartbeatTime: metav1.NewTime(heartbeat)})
	}
	n.Status.Conditions[0].Status = ready
	for app := range PodsPerWorker {
		image := fmt.Sprint("example.com/app", app)
		n.Status.Images = append(n.Status.Images, corev1.ContainerImage{Names: []string{image + "@sha256:" + digest(app), image + ":1"}, SizeBytes: 1e8})
	}
	return object{"minions", n}
}

func lease(worker int, renewed time.Time) object {
	return object{"leases", &coordinationv1.Lease{
		ObjectMeta: meta(corev1.NamespaceNodeLease, Worker(worker)),
		Spec:       coordinationv1.LeaseSpec{HolderIdentity: new(Worker(worker)), RenewTime: new(metav1.NewMicroTime(renewed))},
	}}
}

// managedFields returns managed fields of about the size that an API server would store for the object.
func managedFields(o runtime.Object) (*metav1.FieldsV1, error) {
	content, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(fieldsOf(content))
	if err != nil {
		return nil, err
	}
	fields := &metav1.FieldsV1{}
	return fields, fields.UnmarshalJSON(text)
}

type fieldSet map[string]fieldSet

func fieldsOf(value any) fieldSet {
	set := fieldSet{}
	switch value := value.(type) {
	case map[string]any:
		for name, v := range value {
			set["f:"+name] = fieldsOf(v)
		}
	case []any:
		for i, v := range value[:min(len(value), 6)] {
			set[fmt.Sprintf(`k:{"name":"%d"}`, i)] = fieldsOf(v)
		}
	}
	return set
}
