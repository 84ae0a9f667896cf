package kubeadm

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// Mirror is the part of a mirror pod that may go into a manifest. Admission can have changed the rest of the pod.
type Mirror struct {
	Image string
	Words []string // the command with its arguments
	Ready bool     // the pod was ready with these settings

	Mounts  []staticpod.Mount // they show where the node has the files in the flags
	Volumes []staticpod.Volume
}

// Manifest returns a pod with the settings and the volumes of the mirror pod. It has no text.
func (m *Mirror) Manifest(name string) *staticpod.Manifest {
	c := m.Container(name)
	c.Mounts = m.Mounts
	return &staticpod.Manifest{Pod: staticpod.Pod{Name: name, Containers: []staticpod.Container{c}, Volumes: m.Volumes}}
}

// Container returns a container with the settings of the mirror pod.
func (m *Mirror) Container(name string) staticpod.Container {
	return staticpod.Container{Name: name, Image: m.Image, Command: slices.Clone(m.Words)}
}

// MirrorKey returns the end of the key of a component's mirror pod, which follows the API server's --etcd-prefix.
func MirrorKey(component, node string) string { return "/pods/kube-system/" + component + "-" + node }

// ReadMirror returns the last version of a component's mirror pod that was ready, or else its last version. That pod may be
// deleted, because the kubelet deletes a mirror pod with its manifest. The result is nil if DecodeMirror accepts no version.
func ReadMirror(ctx context.Context, f *snapshot.File, component, node string) (last *Mirror, err error) {
	view, err := f.Keyspace()
	if err != nil {
		return nil, err
	}

	key := []byte(MirrorKey(component, node))
	err = view.History(ctx, 0, nil, func(c keyspace.Change) error {
		if !bytes.HasSuffix(c.Key, key) || len(c.Value) == 0 {
			return nil
		}
		m := DecodeMirror(string(c.Key), c.Value, component)
		if m == nil { // an older version may be outdated
			return errFound
		}
		if last == nil || m.Ready {
			last = m
		}
		if m.Ready {
			return errFound
		}
		return nil
	})
	if err != nil && !errors.Is(err, errFound) {
		return nil, err
	}
	return last, nil
}

// DecodeMirror returns the settings in the stored value of a mirror pod. It returns nil if the value is encrypted, or if the
// image and the flags do not show all settings of the component. It also returns nil for other objects with such a key, which
// users of the cluster can create: an ordinary pod, or a custom resource with the plural "pods".
func DecodeMirror(key string, value []byte, component string) *Mirror {
	object, err := (kubeobject.Decoder{}).Object(key, value, 0)
	if err != nil {
		return nil
	}
	var pod corev1.Pod
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, &pod); err != nil {
		return nil
	}

	if _, isMirror := pod.Annotations[corev1.MirrorPodAnnotationKey]; !isMirror || pod.APIVersion != "v1" || pod.Kind != "Pod" {
		return nil
	}

	ready := slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
	isFlag := func(v corev1.EnvVar) bool { return strings.HasPrefix(v.Name, "ETCD_") }
	hasVariable := func(word string) bool { return strings.Contains(word, "$(") }
	for _, c := range pod.Spec.Containers {
		words := slices.Concat(c.Command, c.Args)
		if _, runsIt := flagsIn(component, words); !runsIt {
			continue
		}
		if len(c.EnvFrom) > 0 || slices.ContainsFunc(c.Env, isFlag) || slices.ContainsFunc(words, hasVariable) {
			return nil
		}
		m := &Mirror{Image: c.Image, Words: words, Ready: ready}
		m.addVolumes(c.VolumeMounts, pod.Spec.Volumes)
		return m
	}
	return nil
}

func (m *Mirror) addVolumes(mounts []corev1.VolumeMount, volumes []corev1.Volume) {
	for _, mount := range mounts {
		m.Mounts = append(m.Mounts, staticpod.Mount{Volume: mount.Name, Path: mount.MountPath, SubPath: mount.SubPath, SubPathExpr: mount.SubPathExpr})
	}
	for _, v := range volumes {
		if v.HostPath != nil {
			m.Volumes = append(m.Volumes, staticpod.Volume{Name: v.Name, HostPath: v.HostPath.Path})
		}
	}
}
