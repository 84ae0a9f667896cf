package downgrade

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/coreos/go-semver/semver"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// Past is the control plane at the time of a snapshot. It lacks objects that the API server has encrypted.
type Past struct {
	Config string `json:"config"` // kubeadm's ClusterConfiguration; "" if it is unknown
	Etcd   string `json:"etcd"`   // minor version of etcd's data, such as "3.6"; "" if it is unknown
	Pods   []Pod  `json:"pods"`

	starts starts // only set by Read
}

// Pod is the mirror pod of a component: the copy of a static pod that the kubelet has stored in the API server.
type Pod struct {
	Node      string `json:"node"`
	Component string `json:"component"`
	Image     string `json:"image"`
	Manifest  string `json:"manifest"`

	running string // image in its status; only set by Read
}

// Read returns the control plane at the time of a snapshot.
func Read(ctx context.Context, f *snapshot.File) (*Past, error) {
	view, err := f.Keyspace()
	if err != nil {
		return nil, err
	}
	facts, err := f.Facts()
	if err != nil {
		return nil, err
	}

	p := &Past{Pods: []Pod{}}
	if v, err := semver.NewVersion(facts.ClusterVersion); err == nil {
		p.Etcd = notation.MinorVersion(v)
	}

	// The keys can have any --etcd-prefix.
	config := []byte("/configmaps/" + kubeadm.ConfigNamespace + "/" + kubeadm.ConfigMap)
	pods := []byte("/pods/kube-system/")
	err = view.History(ctx, 0, nil, func(c keyspace.Change) error {
		if !c.Live {
			return nil
		}
		if bytes.HasSuffix(c.Key, config) {
			p.starts.reported = max(p.starts.reported, c.Rev.Main)
			if stored, ok := decode[corev1.ConfigMap](c); ok {
				p.Config = stored.Data[kubeadm.ConfigKey]
			}
		}

		if _, name, found := bytes.Cut(c.Key, pods); found {
			p.addPod(string(name), c)
		}
		p.starts.addObject(c)
		return nil
	})

	slices.SortFunc(p.Pods, func(a, b Pod) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Component, b.Component)) })
	return p, f.Explain(err)
}

// addPod adds a pod of kube-system if it is the mirror pod of a component.
func (p *Past) addPod(name string, c keyspace.Change) {
	for _, component := range nodesetup.Components() {
		node, found := strings.CutPrefix(name, component+"-")
		if !found {
			continue
		}

		p.starts.hasPods = true // also if it is encrypted
		if component == nodesetup.APIServerComponent {
			p.starts.reported = max(p.starts.reported, c.Rev.Main)
		}

		pod, ok := decode[corev1.Pod](c)
		program := container(pod, component)
		if !ok || program == nil || pod.Spec.NodeName != node || pod.Annotations[corev1.MirrorPodAnnotationKey] == "" {
			return
		}

		mirror := Pod{Node: node, Component: component, Image: program.Image}
		for _, status := range pod.Status.ContainerStatuses {
			if status.Name == component {
				mirror.running = status.Image
			}
		}
		if text, err := manifestOf(component, pod); err == nil {
			mirror.Manifest = string(text)
			p.Pods = append(p.Pods, mirror)
		}
	}
}

// decode returns an object. ok is false if the object is encrypted.
func decode[T any](c keyspace.Change) (object *T, ok bool) {
	object = new(T)
	fields, err := (kubeobject.Decoder{}).Object(string(c.Key), c.Value, c.Rev.Main)
	return object, err == nil && runtime.DefaultUnstructuredConverter.FromUnstructured(fields.Object, object) == nil
}

// earlier is the hint for a snapshot that is not from before the upgrade.
const earlier = "use a snapshot from before the upgrade, or an earlier point in time in the archive; on a control-plane node, " +
	"the names of these directories show when the upgrade began: ls " + nodesetup.UpgradeDir

// NothingToDo returns the error for a control plane that already has the versions of the snapshot.
func NothingToDo(version string) error {
	return hint.New(fmt.Errorf("%w: the manifests already have the version of the snapshot, Kubernetes %s", ErrRefused, version),
		"to restore only the data, omit --downgrade; to undo an upgrade to %s, use an earlier snapshot, or an earlier point in time in the archive", version)
}

// Version returns the version of Kubernetes, such as v1.36.3. It refuses a snapshot from the middle of an upgrade.
func (p *Past) Version() (string, error) {
	v, err := p.version()
	if err != nil {
		return "", err
	}
	if err := p.checkNotUpgrading(v); err != nil {
		return "", err
	}
	return "v" + v.String(), nil
}

// version returns the version in kubeadm's configuration, or else that of the oldest API server.
func (p *Past) version() (oldest *semver.Version, err error) {
	if v := notation.ParseVersion(kubeadm.Version([]byte(p.Config))); v != nil {
		return v, nil
	}

	for _, pod := range p.Pods {
		v := versionOf(pod.Image)
		older := v != nil && (oldest == nil || v.LessThan(*oldest))
		if pod.Component == nodesetup.APIServerComponent && older {
			oldest = v
		}
	}

	if oldest == nil {
		return nil, hint.New(fmt.Errorf("%w: the snapshot does not show its version of Kubernetes: kubeadm-config and the pods of the API servers are missing or encrypted", ErrRefused),
			"write the old versions into the manifests of all nodes, and restore without --downgrade")
	}
	return oldest, nil
}

// pod returns the mirror pod of a component on a node. It is empty if the snapshot has none.
func (p *Past) pod(node, component string) Pod {
	if at := slices.IndexFunc(p.Pods, func(pod Pod) bool { return pod.Node == node && pod.Component == component }); at >= 0 {
		return p.Pods[at]
	}
	return Pod{}
}

// image returns the image that a component of a node returns to, or "" if the snapshot does not show it. kubeadm
// upgrades etcd first, so the etcd of this node may have been ahead of the data. Then it gets the image of another node.
func (p *Past) image(node, component string) string {
	own := p.pod(node, component).Image
	if component != nodesetup.EtcdComponent || p.Etcd == "" || notation.MinorVersion(versionOf(own)) == p.Etcd {
		return own
	}
	for _, pod := range p.Pods {
		if pod.Component == nodesetup.EtcdComponent && notation.MinorVersion(versionOf(pod.Image)) == p.Etcd {
			return pod.Image
		}
	}
	return own
}

// versionOf returns the version in the name of an image, or nil if it has none.
func versionOf(image string) *semver.Version {
	v, _ := kubeadm.ImageVersion(image)
	return v
}
