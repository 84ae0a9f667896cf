package statefulset

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/pod"
)

// claims returns the claims of the member, and the names of the volumes whose claims do not exist.
func (w *WorkPod) claims(ctx context.Context) (claims []*corev1.PersistentVolumeClaim, missing []string, err error) {
	s := w.set
	for _, t := range s.Object.Spec.VolumeClaimTemplates {
		claim, err := s.kube.CoreV1().PersistentVolumeClaims(s.Namespace).Get(ctx, w.claimName(t.Name), metav1.GetOptions{})
		switch {
		case apierrors.IsNotFound(err):
			missing = append(missing, t.Name)
		case err != nil:
			return nil, nil, s.explain("get persistentvolumeclaims", err)
		default:
			claims = append(claims, claim)
		}
	}
	return claims, missing, nil
}

// usable returns an error if a work pod cannot mount a claim next to etcd's pod.
func (w *WorkPod) usable(claim *corev1.PersistentVolumeClaim) error {
	switch {
	case claim.DeletionTimestamp != nil:
		return hint.New(fmt.Errorf("%w: the PVC %s is being deleted", ErrLayout, claim.Name),
			"the PVC and its data are removed when you delete its pod: %s", w.set.Kubectl("delete pod %s", w.pod))
	case slices.Contains(claim.Spec.AccessModes, corev1.ReadWriteOncePod):
		return hint.New(fmt.Errorf("%w: the PVC %s is ReadWriteOncePod, so no work pod can mount it", ErrLayout, claim.Name),
			"restore it by hand, in a pod: %s", hint.SnapshotX("restore").Switch("help"))
	}
	return nil
}

// CreateClaims creates the claims that the member lacks, as the controller of the StatefulSet would for its next pod.
func (w *WorkPod) CreateClaims(ctx context.Context) error {
	return pod.RepeatStart(ctx, w.pod, func() error { return w.createClaims(ctx) })
}

func (w *WorkPod) createClaims(ctx context.Context) error {
	s := w.set
	_, missing, err := w.claims(ctx)
	if err != nil {
		return err
	}

	for _, volume := range missing {
		claim := s.template(volume).DeepCopy()
		claim.Name = w.claimName(volume)
		claim.Status = corev1.PersistentVolumeClaimStatus{}
		if claim.Labels == nil {
			claim.Labels = map[string]string{}
		}
		maps.Copy(claim.Labels, s.Object.Spec.Selector.MatchLabels)

		_, err := s.kube.CoreV1().PersistentVolumeClaims(s.Namespace).Create(ctx, claim, metav1.CreateOptions{})
		if err != nil && !apierrors.IsAlreadyExists(err) {
			return s.explain("create persistentvolumeclaims", err)
		}
	}

	w.mu.Lock()
	stale := w.lacksClaim
	w.mu.Unlock()
	if stale {
		return w.Close() // the next request starts a pod with the claims
	}
	return nil
}
