package statefulset

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// Facts are the properties of a StatefulSet on which a plan relies.
type Facts struct {
	Target
	Replicas   int    `json:"replicas"`       // number of members
	Template   string `json:"templateSHA256"` // of the pod template's spec
	User       *int64 `json:"user,omitempty"` // ID of etcd's user, if it is known
	Dismantles bool   `json:"dismantles"`     // a hook removes each member that stops, so the commit point precedes the stop
}

// Facts returns the facts for a plan.
func (s *Set) Facts() Facts {
	return Facts{Target: s.Target, Replicas: len(s.Members), Template: digest(s.Object), User: s.User, Dismantles: s.Dismantles()}
}

func digest(s *appsv1.StatefulSet) string {
	text, _ := json.Marshal(s.Spec.Template.Spec) // the API server has sent it as JSON
	return fmt.Sprintf("%x", sha256.Sum256(text))
}

// Unchanged checks that the StatefulSet still has the template of a plan, and one of the allowed numbers of replicas.
func (s *Set) Unchanged(ctx context.Context, template string, replicas ...int) error {
	now, err := s.get(ctx)
	if err != nil {
		return err
	}
	return s.compare(now, template, replicas)
}

// compare implements Unchanged. template may be "".
func (s *Set) compare(now *appsv1.StatefulSet, template string, replicas []int) error {
	switch {
	case template != "" && digest(now) != template:
		return hint.New(fmt.Errorf("%w: %s has a different pod template than in the plan", ErrChanged, s), "make a new plan")
	case slices.Contains(replicas, replicasOf(now)):
		return nil
	}

	by := "an unknown client"
	for _, m := range now.ManagedFields {
		var fields struct {
			Spec map[string]any `json:"f:spec"`
		}
		if m.FieldsV1 != nil && json.Unmarshal(m.FieldsV1.GetRawBytes(), &fields) == nil && fields.Spec["f:replicas"] != nil {
			by = m.Manager
		}
	}
	return hint.New(fmt.Errorf("%w: %s has set the replicas of %s to %d", ErrChanged, by, s, replicasOf(now)), "pause the program that manages the StatefulSet")
}

// scale sets the replicas, provided that their current number is zero or the number of members.
func (s *Set) scale(ctx context.Context, replicas int) error {
	return s.patch(ctx, func(now *appsv1.StatefulSet) ([]operation, error) {
		if err := s.compare(now, "", []int{0, len(s.Members)}); err != nil {
			return nil, err
		}
		if replicasOf(now) == replicas {
			return nil, nil
		}
		if err := s.deletesClaims(now); err != nil && replicas == 0 {
			return nil, fmt.Errorf("%w: %w", ErrChanged, err)
		}
		return []operation{{"replace", "/spec/replicas", replicas}}, nil
	})
}

// disown gives up the field of the replicas. Otherwise a later server-side apply of another number would conflict.
func (s *Set) disown(ctx context.Context) error {
	return s.patch(ctx, func(now *appsv1.StatefulSet) ([]operation, error) {
		at := slices.IndexFunc(now.ManagedFields, func(m metav1.ManagedFieldsEntry) bool { return m.Manager == manager })
		if at < 0 {
			return nil, nil
		}
		return []operation{{Op: "remove", Path: fmt.Sprintf("/metadata/managedFields/%d", at)}}, nil
	})
}

// operation is a part of a JSON patch.
type operation struct {
	Op    string `json:"op"`
	Path  string `json:"path"`
	Value any    `json:"value,omitempty"`
}

// patch changes the StatefulSet, provided that no one else has changed it since change has seen it.
func (s *Set) patch(ctx context.Context, change func(now *appsv1.StatefulSet) ([]operation, error)) error {
	return Await(ctx, time.Minute, func(ctx context.Context) error {
		now, err := s.get(ctx)
		if err != nil {
			return err
		}

		operations, err := change(now)
		if err != nil {
			return err
		}
		if operations == nil {
			return nil
		}

		text, err := json.Marshal(append(operations, operation{"replace", "/metadata/resourceVersion", now.ResourceVersion}))
		if err != nil {
			return err
		}
		_, err = s.kube.AppsV1().StatefulSets(s.Namespace).Patch(ctx, s.Name, types.JSONPatchType, text, metav1.PatchOptions{FieldManager: manager})
		if apierrors.IsConflict(err) {
			return Waiting(err)
		}
		return s.explain("patch statefulsets", err)
	})
}

// StopTime returns how long a pod may take to stop.
func (s *Set) StopTime() time.Duration {
	grace := int64(corev1.DefaultTerminationGracePeriodSeconds)
	if g := s.Object.Spec.Template.Spec.TerminationGracePeriodSeconds; g != nil {
		grace = *g
	}
	return time.Duration(grace)*time.Second + time.Minute
}

// Stop scales the StatefulSet to zero, and waits until the kubelets have stopped all pods (I6). It deletes the pods
// itself, because with OrderedReady the controller does not while one of them is unready.
func (s *Set) Stop(ctx context.Context) error {
	if err := s.scale(ctx, 0); err != nil {
		return err
	}

	return Await(ctx, s.StopTime(), func(ctx context.Context) error {
		if err := s.Unchanged(ctx, "", 0); err != nil {
			return err
		}

		pods, err := s.pods(ctx)
		if err != nil {
			return err
		}
		if len(pods) == 0 {
			return nil
		}

		for _, p := range pods {
			if p.DeletionTimestamp == nil {
				err = errors.Join(err, s.deletePod(ctx, p))
			}
		}
		if err != nil {
			return err
		}

		return Waiting(hint.New(fmt.Errorf("%s may still run", strings.Join(slices.Sorted(maps.Keys(pods)), ", ")),
			"check their nodes, and do not force the deletion unless a node is off: %s", s.Kubectl("get pods -o wide")))
	})
}

// Start scales the StatefulSet up, and waits until all pods have nodes. It first deletes the work pods, which would keep
// the claims attached to their nodes.
func (s *Set) Start(ctx context.Context, limit time.Duration) error {
	if err := s.DeleteWorkPods(ctx, false); err != nil {
		return err
	}
	if err := s.scale(ctx, len(s.Members)); err != nil {
		return err
	}
	if err := errors.Join(s.disown(ctx), s.Wake(ctx, s.Names()...)); err != nil {
		return err
	}
	return s.awaitPods(ctx, limit, "is not scheduled", func(p *corev1.Pod) bool { return p.Spec.NodeName != "" }, s.Names())
}

// Wake deletes the given pods whose container waits for its next start, which can take five minutes. No hook runs for
// such a container.
func (s *Set) Wake(ctx context.Context, names ...string) error {
	pods, err := s.pods(ctx)
	for _, name := range names {
		if status := s.statusOf(pods[name]); status.State.Running == nil && status.RestartCount > 0 {
			err = errors.Join(err, s.deletePod(ctx, pods[name]))
		}
	}
	return err
}

// AwaitReady waits until pods are ready, so that their Service sends clients to them.
func (s *Set) AwaitReady(ctx context.Context, limit time.Duration, names ...string) error {
	return s.awaitPods(ctx, limit, "is not ready", func(p *corev1.Pod) bool { return s.statusOf(p).Ready }, names)
}

func (s *Set) awaitPods(ctx context.Context, limit time.Duration, otherwise string, is func(*corev1.Pod) bool, names []string) error {
	return Await(ctx, limit, func(ctx context.Context) error {
		pods, err := s.pods(ctx)
		if err != nil {
			return err
		}
		for _, name := range names {
			if p := pods[name]; p == nil || p.DeletionTimestamp != nil || !is(p) {
				return Waiting(hint.New(fmt.Errorf("the pod %s %s", name, otherwise), "see why: %s", s.Kubectl("describe pod %s", name)))
			}
		}
		return nil
	})
}

// Replace deletes a pod, and waits until it is gone. The controller creates another one.
func (s *Set) Replace(ctx context.Context, name string) error {
	var old types.UID
	return Await(ctx, s.StopTime(), func(ctx context.Context) error {
		pods, err := s.pods(ctx)
		if err != nil {
			return err
		}

		p := pods[name]
		if p == nil {
			return nil
		}
		if old != "" && p.UID != old { // the controller has already created the next pod
			return nil
		}

		old = p.UID
		if p.DeletionTimestamp == nil {
			if err := s.deletePod(ctx, p); err != nil {
				return err
			}
		}
		return Waiting(hint.New(fmt.Errorf("%s may still run", name), "check its node: %s", s.Kubectl("get pod %s -o wide", name)))
	})
}
