package cri

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// sourceAnnotation is the annotation in which the kubelet stores the source of a pod: a file or the API.
const sourceAnnotation = "kubernetes.io/config.source"

// State is the state of a container.
type State string

// These are the states that CRI defines.
const (
	Created State = "created"
	Running State = "running"
	Exited  State = "exited"
	Unknown State = "unknown"
)

// Pod is a sandbox with its containers. If a container was restarted, the pod also contains earlier, exited
// containers, until the kubelet removes them.
type Pod struct {
	ID         string
	Name       string
	Namespace  string
	UID        string
	Attempt    uint32
	Static     bool // the kubelet read it from a file
	Ready      bool // the sandbox is running
	Created    time.Time
	Containers []Container // newest first
}

// Container is a container of a pod.
type Container struct {
	ID       string
	Name     string
	Image    string // as in the pod's specification, or else another name or the ID of that image
	State    State
	Attempt  uint32 // number of earlier starts
	Started  time.Time
	Finished time.Time
	ExitCode int32
	Reason   string
	Message  string // of the runtime, such as why it could not execute the program
	Log      string // path of its log file
}

// Alive reports whether a part of the pod may still be running.
func (p Pod) Alive() bool {
	return p.Ready || slices.ContainsFunc(p.Containers, func(c Container) bool { return c.State != Exited })
}

// Filter selects pods. Empty fields match all pods.
type Filter struct {
	Namespace string
	Static    bool // only static pods
}

// Pods returns the pods that match the filter, newest first.
func (r *Runtime) Pods(ctx context.Context, f Filter) ([]Pod, error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	// Without a filter, cri-dockerd adds sandboxes of which only a checkpoint is left. They have no UID.
	sandboxes, err := r.client.ListPodSandbox(ctx, &runtime.ListPodSandboxRequest{Filter: &runtime.PodSandboxFilter{}})
	if err != nil {
		return nil, r.explain("list its pods", err)
	}
	containers, err := r.client.ListContainers(ctx, &runtime.ListContainersRequest{})
	if err != nil {
		return nil, r.explain("list its containers", err)
	}

	var pods []Pod
	for _, s := range sandboxes.GetItems() {
		m := s.GetMetadata()
		if !f.fits(m) {
			continue
		}
		static := s.GetAnnotations()[sourceAnnotation] == "file"
		if f.Static && !static {
			continue
		}

		p := Pod{
			ID:        s.GetId(),
			Name:      m.GetName(),
			Namespace: m.GetNamespace(),
			UID:       m.GetUid(),
			Attempt:   m.GetAttempt(),
			Static:    static,
			Ready:     s.GetState() == runtime.PodSandboxState_SANDBOX_READY,
			Created:   moment(s.GetCreatedAt()),
		}

		for _, c := range containers.GetContainers() {
			if c.GetPodSandboxId() == p.ID {
				p.Containers = append(p.Containers, r.container(ctx, c))
			}
		}
		slices.SortFunc(p.Containers, func(a, b Container) int { return int(b.Attempt) - int(a.Attempt) })
		pods = append(pods, p)
	}

	slices.SortFunc(pods, func(a, b Pod) int {
		return cmp.Or(b.Created.Compare(a.Created), cmp.Compare(b.Attempt, a.Attempt)) // cri-dockerd has whole seconds
	})
	return pods, nil
}

func (f Filter) fits(m *runtime.PodSandboxMetadata) bool {
	return f.Namespace == "" || f.Namespace == m.GetNamespace()
}

// container combines a container from the list with its status, which has more details. They are missing if
// the container was removed in the meantime.
func (r *Runtime) container(ctx context.Context, c *runtime.Container) Container {
	out := Container{
		ID: c.GetId(), Name: c.GetMetadata().GetName(), Attempt: c.GetMetadata().GetAttempt(),
		Image: c.GetImage().GetUserSpecifiedImage(), State: stateOf(c.GetState()),
	}

	answer, err := r.client.ContainerStatus(ctx, &runtime.ContainerStatusRequest{ContainerId: out.ID})
	if s := answer.GetStatus(); err == nil && s != nil {
		out.State = stateOf(s.GetState())
		out.ExitCode = s.GetExitCode()
		out.Reason = s.GetReason()
		out.Message = s.GetMessage()
		out.Started = moment(s.GetStartedAt())
		out.Finished = moment(s.GetFinishedAt())
		out.Log = s.GetLogPath()
	}

	// The lists of CRI-O and cri-dockerd only have the ID of the image.
	out.Image = cmp.Or(out.Image, answer.GetStatus().GetImage().GetImage(), c.GetImage().GetImage())
	return out
}

func stateOf(s runtime.ContainerState) State {
	return State(strings.ToLower(strings.TrimPrefix(s.String(), "CONTAINER_")))
}

func moment(nanoseconds int64) time.Time {
	if nanoseconds <= 0 {
		return time.Time{}
	}
	return time.Unix(0, nanoseconds)
}
