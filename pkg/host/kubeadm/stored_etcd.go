package kubeadm

import (
	"bytes"
	"context"
	"errors"
	"regexp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// Etcd contains the settings with which an etcd has run.
type Etcd struct {
	Image nodesetup.Image
	Flags map[string]string // by their names without dashes
}

// ReadEtcd returns the settings in the last mirror pod of a node's etcd. It returns nil if that pod is missing or encrypted, if its
// image and flags do not show all settings, or if its image has another minor version than the data. Such an image would
// upgrade the data permanently, or refuse it.
func ReadEtcd(ctx context.Context, f *snapshot.File, node string) (*Etcd, error) {
	facts, err := f.Facts()
	if err != nil {
		return nil, err
	}
	pod, err := lastPod(ctx, f, nodesetup.EtcdComponent+"-"+node)
	if err != nil {
		return nil, err
	}

	version := notation.VersionOfData(facts.ClusterVersion, facts.StorageVersion)
	for _, c := range pod.Spec.Containers {
		if c.Name == nodesetup.EtcdComponent && version != "" && notation.MinorVersion(notation.VersionOfImage(c.Image)) == version {
			return settingsOf(c), nil
		}
	}
	return nil, nil
}

// lastPod returns the last version of a pod in kube-system. That pod may be deleted, because the kubelet deletes a mirror pod with
// its manifest. The result is empty if there is no such pod, or if it is encrypted.
func lastPod(ctx context.Context, f *snapshot.File, name string) (pod corev1.Pod, err error) {
	view, err := f.Keyspace()
	if err != nil {
		return pod, err
	}

	key := []byte("/pods/kube-system/" + name) // with any --etcd-prefix
	err = view.History(ctx, 0, nil, func(c keyspace.Change) error {
		if !bytes.HasSuffix(c.Key, key) || len(c.Value) == 0 {
			return nil
		}
		object, err := (kubeobject.Decoder{}).Object(string(c.Key), c.Value, c.Rev.Main)
		if err != nil { // it is encrypted
			return errFound
		}
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &pod); err != nil {
			return err
		}
		return errFound
	})
	if errors.Is(err, errFound) {
		return pod, nil
	}
	return pod, err
}

var (
	// kubeadmImage matches the repository and the tag of an image that kubeadm's configuration can name.
	kubeadmImage = regexp.MustCompile(`^(\S+)/etcd:(\S+)$`)
	// plainFlag matches the name and the value of a flag in the form that kubeadm writes, without a variable.
	plainFlag = regexp.MustCompile(`^--([a-z0-9-]+)=([^$\n]*)$`)
)

// settingsOf returns the settings of a container, or nil if it does not have the form that kubeadm gives it.
func settingsOf(c corev1.Container) *Etcd {
	image := kubeadmImage.FindStringSubmatch(c.Image)
	words := slices.Concat(c.Command, c.Args)
	if image == nil || len(words) == 0 || words[0] != nodesetup.EtcdComponent || len(c.Env)+len(c.EnvFrom) > 0 {
		return nil
	}

	etcd := &Etcd{Image: nodesetup.Image{Repository: image[1], Tag: image[2]}, Flags: map[string]string{}}
	for _, word := range words[1:] {
		flag := plainFlag.FindStringSubmatch(word)
		if flag == nil || etcd.Flags[flag[1]] != "" { // etcd may combine the values of a repeated flag
			return nil
		}
		etcd.Flags[flag[1]] = flag[2]
	}
	return etcd
}
