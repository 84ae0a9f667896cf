package statefulset

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	clienttest "k8s.io/client-go/testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// obstacle keeps a work pod from getting the image of a release.
type obstacle struct {
	reason  string // of the waiting container
	refusal error  // of the API server
}

// Whatever keeps its image from the node, a release continues like any other build. The user's image is not replaced.
func TestImageUnavailable(t *testing.T) {
	t.Parallel()
	for _, o := range []obstacle{
		{reason: "ErrImagePull"},
		{reason: "ImagePullBackOff"},
		{reason: "ErrImageNeverPull"},
		{reason: "RegistryUnavailable"},
		{reason: "SignatureValidationFailed"},
		{reason: "ContainerCreating"}, // a firewall drops the packets
		{refusal: apierrors.NewForbidden(corev1.Resource("pods"), "p", errors.New("unknown registry"))},
		{refusal: apierrors.NewInvalid(corev1.SchemeGroupVersion.WithKind("Pod").GroupKind(), "p", nil)},
		{refusal: apierrors.NewBadRequest("unknown registry")},
	} {
		synctest.Test(t, func(t *testing.T) {
			const release, etcd = "release " + Program, "example.test/etcd:v3.6.4-r1 sh"
			_, want := o.startTwice(t, Options{Copy: &transport.Program{}})
			warnings := 0
			tried, err := o.startTwice(t, Options{Image: "release", Copy: &transport.Program{}, Warn: func(error) { warnings++ }})
			if !slices.Equal(tried, []string{release, etcd, release, etcd}) || warnings != 1 {
				t.Errorf("%v: tried %q, with %d warnings", o, tried, warnings)
			}
			if err.Error() != want.Error() || !strings.Contains(hint.Of(err), "--helper-image") {
				t.Errorf("%v: got %v (%s), want %v", o, err, hint.Of(err), want)
			}
			if tried, _ := o.startTwice(t, Options{Image: "release"}); !slices.Equal(tried, []string{release, release}) {
				t.Errorf("%v: with the user's image, tried %q", o, tried)
			}
		})
	}
}

// startTwice returns the image and the program of each work pod for two requests. The image of etcd has no shell.
func (o obstacle) startTwice(t *testing.T, options Options) (tried []string, last error) {
	t.Helper()
	kube := cluster(t, nil)
	kube.PrependReactor("create", "pods", func(a clienttest.Action) (bool, runtime.Object, error) {
		p := a.(clienttest.CreateAction).GetObject().(*corev1.Pod)
		c := p.Spec.Containers[0]
		tried = append(tried, c.Image+" "+c.Command[0])
		p.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: c.Name}}
		state := &p.Status.ContainerStatuses[0].State
		if c.Image != options.Image {
			state.Terminated = &corev1.ContainerStateTerminated{Reason: "StartError"}
			return false, nil, nil
		}
		state.Waiting = &corev1.ContainerStateWaiting{Reason: o.reason}
		return o.refusal != nil, nil, o.refusal
	})
	s := &Set{Target: Target{"app", "etcd"}, kube: kube, config: &rest.Config{}, options: options}
	kit.Must(t, s.read(t.Context()))
	for range 2 {
		if last = s.Members[0].Start(t.Context()); last == nil {
			t.Fatalf("%v: the work pod has started", o)
		}
	}
	left, err := kube.CoreV1().Pods(s.Namespace).List(t.Context(), metav1.ListOptions{})
	kit.Must(t, err)
	if len(left.Items) > 0 {
		t.Errorf("%v: %d work pods are left", o, len(left.Items))
	}
	return tried, last
}
