package etcdset

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

const (
	// Name is the name of each StatefulSet and of its Helm release.
	Name = "etcd"
	// Members is the number of pods of each StatefulSet.
	Members = 3
)

// Values override those of the chart and of a layout.
type Values map[string]any

// Set is a StatefulSet of etcd in its own namespace, with a client that writes numbered keys.
type Set struct {
	*Cluster
	Layout    Layout
	Namespace string

	values     string // file of the Values
	generation int    // number of upgrades
	config     clientv3.Config
	client     *clientv3.Client // of all members
	written    []int            // numbers of the keys that etcd must have, in ascending order
	last       int              // highest number that was ever written
}

// Install installs a layout in a new namespace, and waits until its members serve.
func (c *Cluster) Install(t etcdtest.T, layout Layout, values Values) *Set {
	t.Helper()
	s := c.New(t, layout)
	s.Install(t, values)
	return s
}

// New creates the namespace for a layout, and deletes it when the test ends. With E2E_KEEP=1, a failed test leaves it.
func (c *Cluster) New(t etcdtest.T, layout Layout) *Set {
	t.Helper()
	prefix := string(layout) + "-"
	if layout == Scripts || layout == OldScripts {
		prefix += "etcd-cluster-" // as in their cluster token
	}
	meta := metav1.ObjectMeta{GenerateName: prefix}
	if layout == File {
		meta.Labels = map[string]string{"pod-security.kubernetes.io/enforce": "restricted"}
	}
	namespace, err := c.Kube.CoreV1().Namespaces().Create(t.Context(), &corev1.Namespace{ObjectMeta: meta}, metav1.CreateOptions{})
	must(t, err)
	s := &Set{Cluster: c, Layout: layout, Namespace: namespace.Name, values: filepath.Join(t.TempDir(), "values.json")}
	t.Cleanup(func() { s.end(t) })
	return s
}

// Install installs the chart in the namespace, and waits until its members serve.
func (s *Set) Install(t etcdtest.T, values Values) {
	t.Helper()
	text, err := json.Marshal(values)
	must(t, err)
	must(t, os.WriteFile(s.values, text, 0o600))
	s.helm(t, "install")
	s.AwaitReady(t)
	s.connect(t)
}

// Upgrade runs helm upgrade with a changed pod template, and waits for the end of the rolling restart.
func (s *Set) Upgrade(t etcdtest.T) {
	t.Helper()
	s.generation++
	s.helm(t, "upgrade")
	s.AwaitReady(t)
}

func (s *Set) helm(t etcdtest.T, command string) {
	t.Helper()
	chart := s.Lab.Source("statefulsets/chart")
	s.Lab.Helm(t, command, Name, chart, "--namespace", s.Namespace, "--values", filepath.Join(chart, "layouts", string(s.Layout)+".yaml"),
		"--values", s.values, "--set", "generation="+strconv.Itoa(s.generation))
}

// AwaitReady waits until all pods have the current template and are ready.
func (s *Set) AwaitReady(t etcdtest.T) {
	t.Helper()
	eventually(t, func(ctx context.Context) error {
		set, err := s.Kube.AppsV1().StatefulSets(s.Namespace).Get(ctx, Name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		if now := set.Status; now.ObservedGeneration < set.Generation || now.UpdatedReplicas != Members || now.ReadyReplicas != Members {
			return fmt.Errorf("%s is not ready: %+v", s.Target(), now)
		}
		return nil
	})
}

// Target returns the value for --statefulset.
func (s *Set) Target() string { return s.Namespace + "/" + Name }

// Pod returns the name of the pod with an ordinal.
func Pod(ordinal int) string { return Name + "-" + strconv.Itoa(ordinal) }

// Claim returns the name of the claim of the pod with an ordinal.
func Claim(ordinal int) string { return "data-" + Pod(ordinal) }

// Shape contains what a restore must not change.
type Shape struct {
	Spec   appsv1.StatefulSetSpec
	Claims map[string]types.UID // by name
}

// Shape returns the current shape.
func (s *Set) Shape(t etcdtest.T) Shape {
	t.Helper()
	set, err := s.Kube.AppsV1().StatefulSets(s.Namespace).Get(t.Context(), Name, metav1.GetOptions{})
	must(t, err)
	claims, err := s.Kube.CoreV1().PersistentVolumeClaims(s.Namespace).List(t.Context(), metav1.ListOptions{})
	must(t, err)
	shape := Shape{Spec: set.Spec, Claims: map[string]types.UID{}}
	for _, claim := range claims.Items {
		if claim.DeletionTimestamp == nil {
			shape.Claims[claim.Name] = claim.UID
		}
	}
	return shape
}

// Volume returns the directory of this machine that is the volume of the pod with an ordinal.
func (s *Set) Volume(t etcdtest.T, ordinal int) string {
	t.Helper()
	claim, err := s.Kube.CoreV1().PersistentVolumeClaims(s.Namespace).Get(t.Context(), Claim(ordinal), metav1.GetOptions{})
	must(t, err)
	volume, err := s.Kube.CoreV1().PersistentVolumes().Get(t.Context(), claim.Spec.VolumeName, metav1.GetOptions{})
	must(t, err)
	return s.Lab.Node(1).Disk(volume.Spec.Local.Path)
}

// Log returns the last lines of the log of a pod's current container, or the error with which they could not be read.
func (s *Set) Log(ctx context.Context, pod string, lines int64) string {
	text, err := s.Kube.CoreV1().Pods(s.Namespace).GetLogs(pod, &corev1.PodLogOptions{TailLines: &lines}).DoRaw(ctx)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// end prints the state of the pods if the test failed, and deletes the namespace.
func (s *Set) end(t etcdtest.T) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), time.Minute)
	defer cancel()
	if t.Failed() {
		s.report(ctx, t)
	}
	if t.Failed() && os.Getenv("E2E_KEEP") == "1" {
		t.Logf("the namespace %s is not deleted, because E2E_KEEP=1 is set", s.Namespace)
	} else if err := s.Kube.CoreV1().Namespaces().Delete(ctx, s.Namespace, metav1.DeleteOptions{}); err != nil {
		t.Logf("the namespace %s was not deleted: %v", s.Namespace, err)
	}
}

func (s *Set) report(ctx context.Context, t etcdtest.T) {
	pods, err := s.Kube.CoreV1().Pods(s.Namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		t.Logf("the pods of %s are unknown: %v", s.Namespace, err)
		return
	}
	for _, pod := range pods.Items {
		t.Logf("%s/%s is %s, with %d restarts:\n%s", s.Namespace, pod.Name, pod.Status.Phase, restarts(&pod), s.Log(ctx, pod.Name, 6))
	}
}

func restarts(pod *corev1.Pod) (n int32) {
	for _, container := range pod.Status.ContainerStatuses {
		n += container.RestartCount
	}
	return n
}
