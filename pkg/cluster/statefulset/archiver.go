package statefulset

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// ArchiverLabel is on the pod of the archiver. Its value is the name of the StatefulSet. That pod lacks Label, because
// runs delete the pods that have it.
const ArchiverLabel = "etcd-restore.io/archives"

// ArchiverPod returns the pod for an archivepods.Config. It is the work pod of the first member, without any claim.
func (s *Set) ArchiverPod() *corev1.Pod {
	p := s.Members[0].manifest(&corev1.Pod{}, nil)
	p.GenerateName = ""
	p.Name = s.Archiver().Name()
	delete(p.Labels, Label)
	p.Labels[ArchiverLabel] = s.Name

	for i, v := range p.Spec.Volumes {
		if v.PersistentVolumeClaim != nil {
			p.Spec.Volumes[i].VolumeSource = emptyDir()
		}
	}

	p.Spec.RestartPolicy = corev1.RestartPolicyAlways
	p.Spec.TerminationGracePeriodSeconds = nil
	p.Spec.HostNetwork = false
	p.Spec.Containers[0].Command = []string{Program, node.ArchiverVerb, strings.Join(s.Names(), ",")}
	return p
}

// Archiver is the Deployment that archives a StatefulSet. Both need not exist.
type Archiver struct{ set *Set }

// Archiver returns the archiver of the StatefulSet.
func (s *Set) Archiver() Archiver { return Archiver{s} }

// OpenArchiver returns the archiver of a StatefulSet. It does not contact the API server yet.
func OpenArchiver(config *rest.Config, t Target) (Archiver, error) {
	s, err := connect(config, t, Options{})
	return Archiver{s}, err
}

// Name returns the name of the Deployment, and of the Secret that is created for it.
func (a Archiver) Name() string { return a.set.Name + "-" + archivepods.Name }

// Logs returns the command that shows the log of the archiver.
func (a Archiver) Logs() hint.Command { return a.set.Kubectl("logs deployment/%s", a.Name()) }

// Explain adds a reason and a hint to an error of the API server about the archiver's objects.
func (a Archiver) Explain(err error) error { return a.set.explain("patch deployments", err) }

// Objects returns the client that installs and removes the archiver.
func (a Archiver) Objects() (*archivepods.Cluster, error) {
	config := rest.CopyConfig(a.set.config)
	config.Timeout = requestTimeout
	cluster, err := archivepods.Connect(config)
	if err != nil {
		return nil, err
	}
	return cluster.InDeployment(a.set.Namespace, a.Name()), nil
}

// ArchiverState is the state of an installed archiver.
type ArchiverState struct {
	URL    string                   // in the Deployment
	Status inventory.ArchiverStatus // only Pod and Trouble are set if the archiver does not run
}

// State asks the archiver. It returns nil if none is installed.
func (a Archiver) State(ctx context.Context) (*ArchiverState, error) {
	objects, err := a.Objects()
	if err != nil {
		return nil, err
	}

	url, err := objects.URL(ctx)
	if err != nil {
		return nil, a.set.explain("get deployments", err)
	}
	if url == "" {
		return nil, nil
	}

	pod, err := a.running(ctx)
	if err != nil {
		return nil, err
	}

	state := &ArchiverState{URL: url}
	if pod == "" {
		state.Status.Trouble = "it does not run; see why: " + a.set.Kubectl("describe deployment,pod -l %s=%s", ArchiverLabel, a.set.Name).For(hint.TargetOf(ctx))
	} else if answer, err := a.exec(ctx, pod, node.ArchiverStatus); err != nil {
		return nil, err
	} else if err := json.Unmarshal(answer, &state.Status); err != nil {
		return nil, fmt.Errorf("%s: %w: %w", pod, inventory.ErrNotArchiver, err)
	}
	state.Status.Pod = true
	return state, nil
}

// Keep allows the archiver to continue its archive with a restored cluster. An archiver whose pod has not followed the
// old cluster would refuse that. Keep does nothing if no archiver runs.
func (a Archiver) Keep(ctx context.Context) error {
	pod, err := a.running(ctx)
	if pod != "" {
		_, err = a.exec(ctx, pod, node.ArchiverKeep)
	}
	return err
}

// archiverContainer is the name of the container that package archivepods creates.
const archiverContainer = "archiver"

// running returns the name of a pod in which the archiver runs, or "".
func (a Archiver) running(ctx context.Context) (string, error) {
	s := a.set
	pods, err := s.kube.CoreV1().Pods(s.Namespace).List(ctx, metav1.ListOptions{LabelSelector: ArchiverLabel + "=" + s.Name})
	if err != nil {
		return "", s.explain("list pods", err)
	}
	runs := func(c corev1.ContainerStatus) bool { return c.Name == archiverContainer && c.State.Running != nil }
	for _, p := range pods.Items {
		if p.DeletionTimestamp == nil && slices.ContainsFunc(p.Status.ContainerStatuses, runs) {
			return p.Name, nil
		}
	}
	return "", nil
}

// exec returns the answer of the archiver's pod to a request.
func (a Archiver) exec(ctx context.Context, pod, request string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	var out, errOut bytes.Buffer
	code, err := a.set.container(pod, archiverContainer).Run(ctx, transport.Command{Args: []string{Program, node.ArchiverVerb, request}, Stdout: &out, Stderr: &errOut})
	if code != 0 {
		err = fmt.Errorf("exit code %d: %s", code, cmp.Or(strings.TrimSpace(errOut.String()), "no output"))
	}
	if err != nil {
		return nil, hint.New(fmt.Errorf("the archiver in %s does not answer: %w", pod, err), "see its log: %s", a.Logs())
	}
	return out.Bytes(), nil
}
