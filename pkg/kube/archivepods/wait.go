package archivepods

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
)

// ErrNotArchiving is returned if archivers are not ready.
var ErrNotArchiving = errors.New("nothing is archived")

// Progress contains the number of ready archivers, and the last message of one that is not ready.
type Progress struct {
	Ready, Nodes int
	Says         string
	Reason       reason.Code // of the error in Says; "" if the archiver has logged none

	done bool
}

// Wait calls tell with the progress until all archivers are ready. If a message shows that waiting does not
// help, the caller can end ctx with a cause. Then, or after a timeout, Wait returns an ErrNotArchiving.
func (c *Cluster) Wait(ctx context.Context, tell func(Progress)) error {
	p := Progress{Says: "no answer"}
	for {
		now, err := c.progress(ctx)
		switch {
		case ctx.Err() != nil: // handled below
		case err != nil:
			return err
		default:
			p = now
			tell(p)
			if p.done {
				return nil
			}
		}

		if !task.Wait(ctx, time.Second) {
			if errors.Is(context.Cause(ctx), context.Canceled) {
				return ctx.Err()
			}
			return c.notReady(p)
		}
	}
}

// notReady returns the error for archivers that are not ready.
func (c *Cluster) notReady(p Progress) error {
	if c.isDeployment() {
		return hint.New(fmt.Errorf("%w: %s", ErrNotArchiving, p.Says), "see why: %s", hint.Kubectl("-n %s logs deployment/%s", c.namespace(), c.name()))
	}
	return hint.New(fmt.Errorf("%w on %d of %d nodes; %s", ErrNotArchiving, p.Nodes-p.Ready, p.Nodes, p.Says),
		"see why: %s; %s", hint.Kubectl("-n %s logs daemonset/%s", Namespace, Name), hint.Kubectl("-n %s describe daemonset,pod -l app.kubernetes.io/name=%s", Namespace, Name))
}

func (c *Cluster) progress(ctx context.Context) (p Progress, err error) {
	set, err := c.workload(ctx)
	if err != nil {
		return p, err
	}

	p.Ready = int(set.ready)
	p.Nodes = int(set.wanted)
	up := p.Nodes
	if p.Ready < p.Nodes && !c.isDeployment() {
		up -= c.countDown(ctx)
	}

	p.done = set.observed && up > 0 && int(set.updated) >= up && p.Ready >= up
	if !p.done {
		p.Says, p.Reason, err = c.message(ctx, set)
	}
	return p, err
}

// countDown returns how many control-plane nodes are known to be down. Their archivers will start together
// with the nodes.
func (c *Cluster) countDown(ctx context.Context) (n int) {
	nodes, err := c.kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{LabelSelector: controlPlaneLabel})
	if err != nil {
		return 0
	}
	for _, node := range nodes.Items {
		if !slices.ContainsFunc(node.Status.Conditions, func(c corev1.NodeCondition) bool {
			return c.Type == corev1.NodeReady && c.Status == corev1.ConditionTrue
		}) {
			n++
		}
	}
	return n
}

// message returns the last message of an archiver that is not ready, and its reason. It returns an error if
// the archiver cannot start without help.
func (c *Cluster) message(ctx context.Context, set *workload) (string, reason.Code, error) {
	pods, err := c.kube.CoreV1().Pods(c.namespace()).List(ctx, metav1.ListOptions{LabelSelector: set.selector})
	if err != nil {
		return "", "", err
	}

	status := "the pods are being created"
	if len(pods.Items) < int(set.wanted) { // a quota or a policy may refuse them
		if refusal := cmp.Or(set.refusal, c.warning(ctx, set.uid)); refusal != "" {
			return refusal, "", nil
		}
	}

	for _, pod := range pods.Items {
		own := slices.IndexFunc(pod.Status.ContainerStatuses, func(s corev1.ContainerStatus) bool { return s.Name == container })
		if pod.DeletionTimestamp != nil || own < 0 || !set.isCurrent(&pod) {
			continue
		}

		archiver := pod.Status.ContainerStatuses[own]
		waits := archiver.State.Waiting
		switch {
		case archiver.Ready:
			status = ""
		case waits != nil && kubeapi.LacksImage(waits.Reason):
			next := hint.Advise("without --image, the archivers use an image that the nodes have; with the admission plugin AlwaysPullImages, its registry must also answer")
			if c.isDeployment() {
				next = hint.Advise("give --image with an image of this version of the program that the node can pull; to build one, see: %s", hint.Help("install"))
			}
			return "", "", hint.New(fmt.Errorf("%w: %s cannot pull the image: %s", ErrNotArchiving, pod.Spec.NodeName, waits.Message), "%s", next)
		case waits != nil && waits.Reason == "CrashLoopBackOff":
			return "", "", c.endedError(&pod, archiver.LastTerminationState.Terminated)
		case archiver.State.Running != nil:
			why, text := reason.CutLabel(c.lastLine(ctx, pod.Name))
			return pod.Spec.NodeName + ": " + text, why, nil
		case waits != nil:
			return pod.Spec.NodeName + ": " + cmp.Or(c.warning(ctx, pod.UID), waits.Reason), "", nil
		}
	}
	return status, "", nil
}

// container is the name of the archiver's container. Admission may add other containers to its pod.
const container = "archiver"

// endedError returns the error of an archiver that has ended several times.
func (c *Cluster) endedError(pod *corev1.Pod, how *corev1.ContainerStateTerminated) error {
	message := "the container exits immediately"
	if how != nil && how.Message != "" {
		message = how.Message
	}
	message, next, hinted := strings.Cut(strings.TrimSpace(message), "\nhint: ")
	message = strings.TrimPrefix(message[strings.LastIndexByte(message, '\n')+1:], "error: ")
	if hinted {
		message += "; " + next
	}
	return hint.New(fmt.Errorf("%w: %s: %s", ErrNotArchiving, pod.Spec.NodeName, message),
		"see more: %s", hint.Kubectl("-n %s logs --previous -c %s %s", c.namespace(), container, pod.Name))
}

// warning returns the last warning about a pod or a DaemonSet, or "" if there is none.
func (c *Cluster) warning(ctx context.Context, object types.UID) (message string) {
	events, err := c.kube.CoreV1().Events(c.namespace()).List(ctx, metav1.ListOptions{FieldSelector: "type=Warning,involvedObject.uid=" + string(object)})
	if err != nil || len(events.Items) == 0 {
		return ""
	}
	last := slices.MaxFunc(events.Items, func(a, b corev1.Event) int { return a.LastTimestamp.Compare(b.LastTimestamp.Time) })
	return last.Message
}

// lastLine returns the last message in the log of an archiver.
func (c *Cluster) lastLine(ctx context.Context, pod string) (line string) {
	log, err := c.kube.CoreV1().Pods(c.namespace()).GetLogs(pod, &corev1.PodLogOptions{Container: container, TailLines: new(int64(1))}).Stream(ctx)
	if err != nil {
		return "starting"
	}
	defer log.Close()
	line, _ = bufio.NewReader(log).ReadString('\n')
	if _, text, dated := strings.Cut(line, "  "); dated {
		line = text
	}
	return cmp.Or(strings.TrimSpace(line), "starting")
}

// Warnings returns the warnings in the logs of all archivers. It omits logs that it cannot read.
func (c *Cluster) Warnings(ctx context.Context) (all []string) {
	set, err := c.workload(ctx)
	if err != nil {
		return nil
	}

	pods, err := c.kube.CoreV1().Pods(c.namespace()).List(ctx, metav1.ListOptions{LabelSelector: set.selector})
	if err != nil {
		return nil
	}

	for _, pod := range pods.Items {
		text, err := c.kube.CoreV1().Pods(c.namespace()).GetLogs(pod.Name, &corev1.PodLogOptions{Container: container, LimitBytes: new(int64(1 << 16))}).DoRaw(ctx)
		if err != nil {
			continue
		}

		for line := range strings.Lines(string(text)) {
			if line = strings.TrimSpace(line); strings.HasPrefix(line, "warning: ") && !slices.Contains(all, line) {
				all = append(all, line)
			}
		}
	}
	return all
}
