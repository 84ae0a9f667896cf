package pod

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/remotecommand"
	"k8s.io/client-go/util/exec"
	"k8s.io/klog/v2"
	"k8s.io/streaming/pkg/httpstream"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// Killed is the exit code of a command that got SIGKILL.
const Killed = 137

// Container is a container of a pod.
type Container struct {
	Kube                 kubernetes.Interface
	Config               *rest.Config
	Namespace, Pod, Name string
}

// Run runs the command c.Args, and returns its exit code. It uses WebSocket. It falls back to SPDY for API servers and
// proxies without support for that, or for closing the input.
func (in Container) Run(ctx context.Context, c transport.Command) (code int, err error) {
	o := &corev1.PodExecOptions{Container: in.Name, Command: c.Args, Stdin: c.Stdin != nil, Stdout: c.Stdout != nil, Stderr: c.Stderr != nil}
	url := in.Kube.CoreV1().RESTClient().Post().Resource("pods").Namespace(in.Namespace).Name(in.Pod).SubResource("exec").
		VersionedParams(o, scheme.ParameterCodec).URL()

	socket, err := remotecommand.NewWebSocketExecutor(in.Config, http.MethodGet, url.String())
	if err != nil {
		return 0, err
	}
	spdy, err := remotecommand.NewSPDYExecutor(in.Config, http.MethodPost, url)
	if err != nil {
		return 0, err
	}
	executor, err := remotecommand.NewFallbackExecutor(socket, spdy, func(err error) bool {
		return httpstream.IsUpgradeFailure(err) || httpstream.IsHTTPSProxyError(err)
	})
	if err != nil {
		return 0, err
	}

	ctx = klog.NewContext(ctx, klog.Logger{}) // client-go would print the errors
	err = executor.StreamWithContext(ctx, remotecommand.StreamOptions{Stdin: c.Stdin, Stdout: c.Stdout, Stderr: c.Stderr})
	if exit, is := errors.AsType[exec.CodeExitError](err); is {
		return exit.Code, nil
	}
	return 0, err
}

// Agent lets this program in the container run a command. If ctx ends, the agent has time to stop it.
func (in Container) Agent(ctx context.Context, program string, c transport.Command, outcome *transport.Outcome) (code int, err error) {
	input := transport.NewInput(c)
	defer input.Close()

	stream, cut := context.WithCancel(context.WithoutCancel(ctx))
	defer cut()
	defer context.AfterFunc(ctx, func() {
		_ = input.Close() // the agent stops the command
		time.AfterFunc(transport.StopTime, cut)
	})()

	return in.Run(stream, transport.Command{Args: []string{program, transport.AgentVerb}, Stdin: input, Stdout: cmp.Or(c.Stdout, io.Discard), Stderr: outcome})
}

// RepeatStart repeats the start of a pod for a node while the link to the API server is down. It does not repeat other
// failures, because an API server whose etcd hangs would delay each attempt.
func RepeatStart(ctx context.Context, node string, start func() error) error {
	return transport.Bridge(ctx, node, func(func()) error {
		err := start()
		if transport.IsDrop(err) && !IsDrop(err) {
			return transport.Lasting(err)
		}
		return err
	})
}
