// Package settest imitates the API server and the kubelet for one StatefulSet, for tests without a lab. Its pods are
// processes of a real etcd, and its work pods run the program of the test.
package settest

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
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
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

// Mount is where the pods mount their claims.
const Mount = "/claim"

// Namespace has the StatefulSet app/etcd. Its settings can use $(ORDINAL), $(PEER_URL) and $(CLIENT_URL).
type Namespace struct {
	sync.Mutex
	StatefulSet appsv1.StatefulSet
	ConfigMap   *corev1.ConfigMap
	WorkPods    map[string]*corev1.Pod

	Dir   string // has a directory for each pod, with its mount
	Etcd  *etcdtest.Cluster
	Flags []string // select the StatefulSet

	t       *testing.T
	down    map[string]bool // pods whose etcd does not start until they are deleted
	deleted int             // number of running pods that were deleted; it is the UID of the current ones
}

// InWorkPod reports whether this process is a command in a work pod. Then TestMain has to run the plugin.
func InWorkPod() bool { return os.Getenv(node.VarPod) != "" }

// Serve gives the members their names and their claims in dir, and starts the API server. It starts no member.
func (n *Namespace) Serve(t *testing.T, dir string, etcd *etcdtest.Cluster) {
	t.Helper()
	n.t, n.Dir, n.Etcd, n.WorkPods, n.down = t, dir, etcd, map[string]*corev1.Pod{}, map[string]bool{}
	for i, m := range etcd.Members {
		m.Name = fmt.Sprint("etcd-", i)
		m.DataDir = filepath.Join(dir, m.Name, Mount, "data")
		n.check(os.MkdirAll(filepath.Dir(m.DataDir), 0o700))
	}
	server := httptest.NewServer(n)
	t.Cleanup(server.Close)
	n.Flags = []string{"--statefulset=app/etcd", "--image=test", "--kubeconfig=" + os.DevNull, "--server=" + server.URL}
}

// Crash kills members. They start again when their pods are deleted.
func (n *Namespace) Crash(members ...*etcdtest.Member) {
	n.Lock()
	defer n.Unlock()
	for _, m := range members {
		m.Kill(n.t)
		n.down[m.Name] = true
	}
}

// Scale sets the replicas, and starts or stops the members.
func (n *Namespace) Scale(replicas int) {
	n.Lock()
	defer n.Unlock()
	n.StatefulSet.Spec.Replicas = new(int32(replicas))
	n.pods()
}

// Keys waits until all members serve, and returns the keys of the cluster, with a space after each.
func (n *Namespace) Keys(t *testing.T) (keys string) {
	t.Helper()
	n.Lock()
	defer n.Unlock()
	n.pods()
	for _, m := range n.Etcd.Members {
		m.Ready(t)
	}
	for _, kv := range n.Etcd.Keys(t, 0) {
		keys += string(kv.Key) + " "
	}
	return keys
}

// member returns the member in a pod, or nil.
func (n *Namespace) member(pod string) *etcdtest.Member {
	for _, m := range n.Etcd.Members {
		if m.Name == pod {
			return m
		}
	}
	return nil
}

func (n *Namespace) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if pod, is := strings.CutSuffix(r.URL.Path, "/exec"); is {
		ServeExec(w, r, func(stdin io.Reader, stdout, stderr io.Writer) int {
			return n.runAgent(path.Base(pod), stdin, stdout, stderr)
		})
		return
	}
	n.Lock()
	defer n.Unlock()
	answer := n.answer(r)
	if answer == nil {
		http.NotFound(w, r)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(answer) // the client reports a failure
}

// answer returns nil for an object that does not exist.
func (n *Namespace) answer(r *http.Request) any {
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
		if n.member(strings.TrimPrefix(name, "data-")) != nil {
			return corev1.PersistentVolumeClaim{}
		}
	case "GET configmaps":
		if n.ConfigMap != nil {
			return n.ConfigMap
		}
	case "PUT configmaps", "POST configmaps":
		n.ConfigMap = new(corev1.ConfigMap)
		return n.decode(r, n.ConfigMap)
	case "POST pods":
		p := new(corev1.Pod)
		n.decode(r, p)
		p.Status = running(p.Spec.Containers[0].Name)
		n.WorkPods[p.Name] = p
		return p
	case "DELETE pods":
		delete(n.WorkPods, name)
		delete(n.down, name)
		if m := n.member(name); m != nil && m.Running() {
			m.Kill(n.t)
			n.deleted++
		}
	case "GET pods":
		if name != "" {
			return n.WorkPods[name]
		}
		if r.FormValue("labelSelector") == "app=etcd" {
			return n.pods()
		}
		return corev1.PodList{}
	}
	return nil
}

func (n *Namespace) decode(r *http.Request, into runtime.Object) any {
	body, err := io.ReadAll(r.Body)
	n.check(err)
	n.check(runtime.DecodeInto(scheme.Codecs.UniversalDeserializer(), body, into))
	return into
}

func (n *Namespace) check(err error) {
	if err != nil {
		n.t.Error(err)
	}
}

// pods starts or stops the members according to the replicas, and returns those that run. A barrier prevents a start.
func (n *Namespace) pods() (list corev1.PodList) {
	for i, m := range n.Etcd.Members {
		info, err := os.Stat(filepath.Join(m.DataDir, "member"))
		switch wanted := i < int(*n.StatefulSet.Spec.Replicas); {
		case !wanted && m.Running():
			m.Kill(n.t)
		case n.down[m.Name]:
			list.Items = append(list.Items, corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: m.Name, UID: "crashed"}})
		case wanted && !m.Running() && err == nil && info.IsDir():
			m.Start(n.t)
		}
		if m.Running() {
			list.Items = append(list.Items, corev1.Pod{
				ObjectMeta: metav1.ObjectMeta{Name: m.Name, UID: types.UID(fmt.Sprint(n.deleted))},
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

// agent returns the process for a command in a work pod, and the directory for its uploads.
func (n *Namespace) agent(workPod string) (cmd *exec.Cmd, state string) {
	n.Lock()
	defer n.Unlock()
	pod, _, _ := strings.Cut(workPod, "-etcd-restore")
	m := n.member(pod)
	expand := strings.NewReplacer("$(ORDINAL)", strings.TrimPrefix(pod, "etcd-"), "$(PEER_URL)", m.PeerURL, "$(CLIENT_URL)", m.ClientURL,
		Mount, filepath.Join(n.Dir, pod, Mount))
	cmd = exec.CommandContext(n.t.Context(), os.Args[0], transport.AgentVerb)
	for _, v := range n.WorkPods[workPod].Spec.Containers[0].Env {
		cmd.Env = append(cmd.Env, v.Name+"="+expand.Replace(v.Value))
	}
	return cmd, filepath.Join(n.Dir, pod, "state")
}

// runAgent runs the process for a command in a work pod, and returns its exit code.
func (n *Namespace) runAgent(workPod string, stdin io.Reader, stdout, stderr io.Writer) int {
	cmd, state := n.agent(workPod)
	input, err := cmd.StdinPipe()
	if err != nil {
		n.t.Error(err)
		return 1
	}
	go func() {
		rest := bufio.NewReader(stdin)
		request, _ := rest.ReadString('\n') // the agent reports an incomplete one
		request = strings.Replace(request, `"node",`, fmt.Sprintf(`"node","--state-dir",%q,`, state), 1)
		_, _ = io.Copy(input, io.MultiReader(strings.NewReader(request), rest)) // the process may end first
		input.Close()
	}()

	cmd.Stdout, cmd.Stderr = stdout, stderr
	if cmd.Run() == nil {
		return 0
	}
	return cmd.ProcessState.ExitCode()
}
