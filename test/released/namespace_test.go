package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/streaming/pkg/httpstream/wsstream"

	"github.com/etcd-restore/etcd-restore/internal/protocol/podmember"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// mount is where the pods mount their claims.
const mount = "/claim"

// namespace is the API server and the kubelet for one StatefulSet. Its pods are processes of a real etcd, and its work
// pods run this test's program.
type namespace struct {
	StatefulSet appsv1.StatefulSet
	ConfigMap   *corev1.ConfigMap
	Address     string // of all members; the pod with the ordinal N has the ports 237N and 238N

	t    *testing.T
	dir  string // has a directory for each pod, with its mount
	etcd *etcdtest.Cluster

	mu       sync.Mutex
	workPods map[string]*corev1.Pod
}

// prepare gives the members their claims in dir. It starts nothing.
func (n *namespace) prepare(t *testing.T, dir string, members int) {
	t.Helper()
	n.t, n.dir, n.workPods = t, dir, map[string]*corev1.Pod{}
	n.etcd = etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37, Size: members})
	for i, m := range n.etcd.Members {
		m.Name = fmt.Sprint("etcd-", i)
		m.DataDir = filepath.Join(dir, m.Name, mount, "data")
		m.ClientURL = fmt.Sprintf("http://%s:237%d", n.Address, i)
		m.PeerURL = fmt.Sprintf("http://%s:238%d", n.Address, i)
	}
}

func (n *namespace) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if pod, is := strings.CutSuffix(r.URL.Path, "/exec"); is {
		stream(w, r, n.agent(path.Base(pod)))
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	answer := n.answer(r)
	if answer == nil {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer) // the client reports a failure
}

// answer returns nil for an object that does not exist.
func (n *namespace) answer(r *http.Request) any {
	_, resource, _ := strings.Cut(r.URL.Path, "/namespaces/app/")
	resource, name, _ := strings.Cut(resource, "/")
	switch r.Method + " " + resource {
	case "GET statefulsets":
		return n.StatefulSet
	case "PATCH statefulsets":
		var first [1]struct{ Value *int32 }
		n.check(json.NewDecoder(r.Body).Decode(&first))
		n.StatefulSet.Spec.Replicas = first[0].Value
		return n.StatefulSet
	case "GET persistentvolumeclaims":
		return corev1.PersistentVolumeClaim{}
	case "GET configmaps":
		return n.ConfigMap
	case "PUT configmaps":
		n.ConfigMap = new(corev1.ConfigMap)
		return n.decode(r, n.ConfigMap)
	case "POST pods":
		p := new(corev1.Pod)
		n.decode(r, p)
		p.Name, p.Status = p.GenerateName+"work", running(p.Spec.Containers[0].Name)
		n.workPods[p.Name] = p
		return p
	case "DELETE pods":
		delete(n.workPods, name)
	case "GET pods":
		if name != "" {
			return n.workPods[name]
		}
		if r.FormValue("labelSelector") == "app=etcd" {
			return n.pods()
		}
		return corev1.PodList{}
	}
	return nil
}

func (n *namespace) decode(r *http.Request, into runtime.Object) any {
	body, err := io.ReadAll(r.Body)
	n.check(err)
	n.check(runtime.DecodeInto(scheme.Codecs.UniversalDeserializer(), body, into))
	return into
}

func (n *namespace) check(err error) {
	if err != nil {
		n.t.Error(err)
	}
}

// pods starts or stops the members according to the replicas, and returns those that run. A barrier prevents a start.
func (n *namespace) pods() (list corev1.PodList) {
	for i, m := range n.etcd.Members {
		info, err := os.Stat(filepath.Join(m.DataDir, "member"))
		switch wanted := i < int(*n.StatefulSet.Spec.Replicas); {
		case !wanted && m.Running():
			m.Stop(n.t)
		case wanted && !m.Running() && err == nil && info.IsDir():
			m.Start(n.t)
		}
		if m.Running() {
			list.Items = append(list.Items, corev1.Pod{
				ObjectMeta: metav1.ObjectMeta{Name: m.Name},
				Spec:       corev1.PodSpec{NodeName: "node"},
				Status:     running("etcd"),
			})
		}
	}
	return list
}

func running(container string) corev1.PodStatus {
	state := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	return corev1.PodStatus{ContainerStatuses: []corev1.ContainerStatus{{Name: container, Ready: true, State: state}}}
}

// agent returns the process for a command in a work pod.
func (n *namespace) agent(workPod string) *exec.Cmd {
	n.mu.Lock()
	defer n.mu.Unlock()
	variables := map[string]string{}
	for _, v := range n.workPods[workPod].Spec.Containers[0].Env {
		variables[v.Name] = strings.ReplaceAll(v.Value, "$(ORDINAL)", variables["ORDINAL"])
	}
	cmd := exec.CommandContext(n.t.Context(), os.Args[0], transport.AgentVerb)
	claim := filepath.Join(n.dir, variables[podmember.VarPod], mount)
	for name, value := range variables {
		cmd.Env = append(cmd.Env, name+"="+strings.ReplaceAll(value, mount, claim))
	}
	return cmd
}

// stream runs a process with the streams of a request to exec.
func stream(w http.ResponseWriter, r *http.Request, cmd *exec.Cmd) {
	const stdin, stdout, stderr, result = 0, 1, 2, 3
	const in, out = wsstream.ReadChannel, wsstream.WriteChannel
	conn := wsstream.NewConn(map[string]wsstream.ChannelProtocolConfig{
		"v5.channel.k8s.io": {Binary: true, Channels: []wsstream.ChannelType{in, out, out, out}},
	})
	_, streams, err := conn.Open(w, r)
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()
	input, err := cmd.StdinPipe()
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(input, streams[stdin]) // the process may end first
		input.Close()
	}()
	cmd.Stdout, cmd.Stderr = streams[stdout], streams[stderr]
	if cmd.Run() == nil {
		fmt.Fprint(streams[result], `{"status":"Success"}`)
		return
	}
	fmt.Fprintf(streams[result], `{"status":"Failure","reason":"NonZeroExitCode",
		"details":{"causes":[{"reason":"ExitCode","message":"%d"}]}}`, cmd.ProcessState.ExitCode())
}
