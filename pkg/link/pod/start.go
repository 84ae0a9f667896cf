package pod

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
)

// names is the number of names that are tried if another user's pod has the same name.
const names = 5

// start creates a helper pod on a node and waits until it runs. If the pod does not start, start deletes it.
func (c *Cluster) start(ctx context.Context, t Target, o Options) (*corev1.Pod, error) {
	p, err := c.create(ctx, t, o)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", t.Name, err)
	}
	if err := c.await(ctx, t, p, o); err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", t.Name, err), c.delete(p.Name, p.UID))
	}
	return p, nil
}

func (c *Cluster) create(ctx context.Context, t Target, o Options) (*corev1.Pod, error) {
	var err error
	for range names {
		request, cancel := short(ctx)
		var p *corev1.Pod
		p, err = c.kube.CoreV1().Pods(namespace).Create(request, c.helper(t, o), metav1.CreateOptions{})
		cancel()

		if err == nil {
			return p, nil
		}
		if !apierrors.IsAlreadyExists(err) {
			break
		}
	}
	return nil, c.explain(ctx, "create pods", err)
}

// relistTime extends the default timeout on a node that is ready. After a restore, a kubelet pauses twice for up to a
// minute: before it watches its pods again, and before it lists them because its revision is compacted.
const relistTime = 90 * time.Second

// await waits until a pod runs. It returns an error as soon as the pod cannot start any more.
func (c *Cluster) await(ctx context.Context, t Target, p *corev1.Pod, o Options) error {
	waited := o.startTimeout()
	end := time.Now().Add(waited)
	pending, err := c.poll(ctx, p, min(waited, reactionTime))
	for pending && time.Now().Before(end) { // an API server may repeat an earlier result for etcd
		if o.StartTimeout != 0 && c.isCutOff(ctx, t, p) {
			return hint.New(fmt.Errorf("%w: the API server of its node gets no answer from etcd", ErrNotStarted),
				"connect to the nodes over ssh: --ssh root@HOST")
		}
		pending, err = c.poll(ctx, p, min(time.Until(end), reactionTime))
	}

	if pending && o.StartTimeout == 0 && c.isReady(ctx, p.Spec.NodeName) {
		waited += relistTime
		pending, err = c.poll(ctx, p, relistTime)
	}

	if pending {
		return c.stuck(ctx, p, waited)
	}
	return err
}

// poll waits until a pod runs, or cannot start. It reports whether the pod is still pending after the timeout.
func (c *Cluster) poll(ctx context.Context, p *corev1.Pod, timeout time.Duration) (pending bool, _ error) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	tick := time.NewTicker(200 * time.Millisecond)
	defer tick.Stop()

	for {
		now, err := c.get(ctx, p.Name, p.UID) // its answer may take longer than the timeout
		if err == nil {
			if isRunning(now) {
				return false, nil
			}
			err = trouble(now)
		}
		if err != nil && limited.Err() == nil {
			return false, err
		}

		select {
		case <-tick.C:
		case <-limited.Done():
			return ctx.Err() == nil, ctx.Err()
		}
	}
}

// isReady reports whether a node is known to be ready. It lists the node, because Targets needs that permission anyway.
func (c *Cluster) isReady(ctx context.Context, name string) bool {
	request, cancel := short(ctx)
	defer cancel()
	nodes, err := c.kube.CoreV1().Nodes().List(request, metav1.ListOptions{FieldSelector: "metadata.name=" + name})
	return err == nil && slices.ContainsFunc(nodes.Items, func(n corev1.Node) bool {
		return n.Name == name && slices.ContainsFunc(n.Status.Conditions, func(condition corev1.NodeCondition) bool {
			return condition.Type == corev1.NodeReady && condition.Status == corev1.ConditionTrue
		})
	})
}

// get returns a pod, if it still has that UID.
func (c *Cluster) get(ctx context.Context, name string, uid types.UID) (*corev1.Pod, error) {
	request, cancel := short(ctx)
	defer cancel()
	p, err := c.kube.CoreV1().Pods(namespace).Get(request, name, metav1.GetOptions{})
	if err != nil {
		return nil, c.explain(ctx, "get pods", err)
	}
	if p.UID != uid {
		return nil, fmt.Errorf("%w: %s is another pod of the same name", errGone, name)
	}
	return p, nil
}

// errGone is returned for a helper pod that no longer exists.
var errGone = errors.New("the helper pod is gone")

// isRunning reports whether all containers of a pod run. Admission may have added some.
func isRunning(p *corev1.Pod) bool {
	statuses := p.Status.ContainerStatuses
	return p.DeletionTimestamp == nil && p.Status.Phase == corev1.PodRunning && len(statuses) > 0 &&
		!slices.ContainsFunc(statuses, func(s corev1.ContainerStatus) bool { return s.State.Running == nil })
}

// trouble returns an error for a pod that will not start by itself.
func trouble(p *corev1.Pod) error {
	if p.DeletionTimestamp != nil {
		return fmt.Errorf("%w: another user or program has deleted it", errGone)
	}

	const other = "give another image that is on all control-plane nodes and contains sh, cat and chmod: --helper-image IMAGE; to list the images of a node: crictl images"
	for _, s := range p.Status.ContainerStatuses {
		i := slices.IndexFunc(p.Spec.Containers, func(c corev1.Container) bool { return c.Name == s.Name })
		if i < 0 {
			continue
		}

		image := p.Spec.Containers[i].Image
		policy := p.Spec.Containers[i].ImagePullPolicy
		var reason, message string
		if s.State.Waiting != nil {
			reason = s.State.Waiting.Reason
			message = s.State.Waiting.Message
		} else if s.State.Terminated != nil {
			reason = s.State.Terminated.Reason
			message = s.State.Terminated.Message
		}

		if kubeapi.LacksImage(reason) {
			if policy == corev1.PullAlways {
				return hint.New(fmt.Errorf("%w: admission has set imagePullPolicy to Always, and the node cannot pull %s: %s", ErrImage, image, cmp.Or(message, reason)),
					"connect to the nodes over ssh, which needs no image: --ssh root@HOST")
			}
			return hint.New(fmt.Errorf("%w: %s: %s", ErrImage, image, cmp.Or(message, reason)), other)
		}

		switch reason {
		case "RunContainerError", "StartError", "ContainerCannotRun", "CreateContainerError":
			if strings.Contains(message, "not found") || strings.Contains(message, "no such file") {
				return hint.New(fmt.Errorf("%w: %s: %s", ErrImage, image, message), other)
			}
			return hint.New(fmt.Errorf("%w: %s: %s", ErrNotStarted, reason, message), "connect to the nodes over ssh: --ssh root@HOST")
		}
	}

	if p.Status.Phase == corev1.PodFailed || p.Status.Phase == corev1.PodSucceeded {
		return fmt.Errorf("%w: it has ended: %s", ErrNotStarted, cmp.Or(strings.TrimSpace(p.Status.Reason+" "+p.Status.Message), string(p.Status.Phase)))
	}
	return nil
}

// stuck explains why a pod has not started in time.
func (c *Cluster) stuck(ctx context.Context, p *corev1.Pod, startTimeout time.Duration) error {
	why := c.events(ctx, p)
	if now, err := c.get(ctx, p.Name, p.UID); err == nil {
		if now.Status.StartTime == nil {
			why = append(why, "the kubelet has not reacted to it")
		}
		for _, s := range now.Status.ContainerStatuses {
			if s.State.Waiting != nil {
				why = append(why, strings.TrimSpace(s.State.Waiting.Reason+" "+s.State.Waiting.Message))
			}
		}
	}
	return hint.New(fmt.Errorf("%w within %s: %s", ErrNotStarted, startTimeout, strings.Join(why, "; ")),
		"inspect the node: %s; or connect to the nodes over ssh: --ssh root@HOST", hint.Kubectl("describe node %s", p.Spec.NodeName))
}

// events returns the warnings about a pod, if the user may read them.
func (c *Cluster) events(ctx context.Context, p *corev1.Pod) (warnings []string) {
	request, cancel := short(ctx)
	defer cancel()
	list, err := c.kube.CoreV1().Events(namespace).List(request, metav1.ListOptions{
		FieldSelector: fields.OneTermEqualSelector("involvedObject.uid", string(p.UID)).String(),
	})
	if err != nil {
		return nil
	}

	for _, e := range list.Items {
		if text := e.Reason + ": " + e.Message; e.Type == corev1.EventTypeWarning && !slices.Contains(warnings, text) {
			warnings = append(warnings, text)
		}
	}
	return warnings
}

// delete deletes a pod, if it still has that UID. It has no context, because it must also
// work after the caller's context has ended.
func (c *Cluster) delete(name string, uid types.UID) error {
	request, cancel := short(context.Background())
	defer cancel()
	err := c.kube.CoreV1().Pods(namespace).Delete(request, name, metav1.DeleteOptions{
		GracePeriodSeconds: new(int64(1)), Preconditions: &metav1.Preconditions{UID: &uid},
	})
	if apierrors.IsNotFound(err) || apierrors.IsConflict(err) {
		return nil // a restore has removed it, or the name belongs to another pod now
	}
	return c.explain(request, "delete pods", err)
}
