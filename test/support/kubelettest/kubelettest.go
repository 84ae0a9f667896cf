// Package kubelettest contains a fake kubelet, which runs static pods in a fake container runtime.
package kubelettest

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/controlplane"
	"github.com/etcd-restore/etcd-restore/pkg/host/cri"
)

// Kubelet is a fake node with a kubelet and a container runtime. The kubelet creates pods from the manifests
// in its directory and stops pods whose manifests are removed, with the faults that a test sets. Run it in a
// synctest bubble, where waiting takes no time.
type Kubelet struct {
	controlplane.Node

	mu        sync.Mutex
	Sandboxes []cri.Pod        // that the runtime has
	Held      map[string]*held // by UID
	next      int
	Log       []string // "start COMPONENT", "stop COMPONENT" and "restart" (of the kubelet)
	bad       []string // events that must never happen

	// Faults of the kubelet. A restart ends most of them.
	MissesRemoval    bool                     // it does not notice that a manifest is removed
	Stubborn         bool                     // it does not accept a changed manifest for a pod that it has started before
	Blind            map[string]int           // how often it does not notice a new manifest, by component
	ReleaseDelay     time.Duration            // from the end of a pod until its directory is removed
	Lingering        map[string]time.Duration // adds to ReleaseDelay, by component
	Again            map[string]int           // how often it starts a container again although the manifest is removed, by component
	WithoutContainer map[string]bool          // components whose sandboxes get no container
	PodDelay         time.Duration            // from a manifest to its pod, even if the manifest is removed meanwhile
	coming           map[string]bool          // UIDs of pods that wait for PodDelay
	SandboxDelay     time.Duration            // from the directory of a pod to its sandbox, even if the manifest is removed meanwhile
	RestartErr       error                    // returned by a restart

	// Faults of the runtime.
	Refusals       map[string]int  // how often it refuses to remove a pod, by component
	IgnoresSIGTERM map[string]bool // components that ignore SIGTERM
	RuntimeErr     error           // returned by all calls
	OnList         func()          // called after the runtime has listed its pods
}

// held is a pod that the kubelet has not finished with.
type held struct {
	component     string
	file          string
	gone          time.Time // when the kubelet noticed that no container of it is running
	ending        bool      // its manifest was removed: the pod ends, even if the manifest is back
	CreateSandbox func()    // creates its sandbox; nil afterwards
	killed        time.Time // when its container got SIGTERM
}

// New returns a fake kubelet for the directories of n. It creates no files there.
func New(n controlplane.Node) *Kubelet {
	m := &Kubelet{
		Node: n, Held: map[string]*held{}, coming: map[string]bool{}, Blind: map[string]int{}, Again: map[string]int{}, WithoutContainer: map[string]bool{},
		Refusals: map[string]int{}, IgnoresSIGTERM: map[string]bool{}, ReleaseDelay: 300 * time.Millisecond,
	}
	m.Runtime, m.RestartKubelet = m, m.restart
	return m
}

// Boot runs the kubelet until the test ends.
func (m *Kubelet) Boot(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var ended sync.WaitGroup
	t.Cleanup(func() { cancel(); ended.Wait() })
	m.sync()
	ended.Go(func() {
		tick := time.NewTicker(10 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				m.sync()
			}
		}
	})
}

// sync is one iteration of the kubelet's loop.
func (m *Kubelet) sync() {
	m.mu.Lock()
	defer m.mu.Unlock()
	there := m.manifests()
	for uid, h := range m.Held {
		if h.ending || there[uid] == "" && !m.MissesRemoval {
			h.ending = true
			m.end(uid, h)
		}
	}
	for _, uid := range slices.Sorted(maps.Keys(there)) {
		file := there[uid]
		component := strings.TrimSuffix(file, ".yaml")
		if _, known := m.Held[uid]; known || m.refuses(file) || m.busy(file) {
			continue
		}
		if m.PodDelay > 0 {
			if !m.coming[uid] {
				m.coming[uid] = true
				time.AfterFunc(m.PodDelay, func() { m.Set(func() { m.take(uid, component, file); delete(m.coming, uid) }) })
			}
			continue
		}
		m.take(uid, component, file)
	}
}

// manifests returns the file names of the manifests by the UID of their pods. The UID is a hash of name and
// content.
func (m *Kubelet) manifests() map[string]string {
	files := map[string]string{}
	entries, err := os.ReadDir(m.Folder)
	if err != nil {
		m.bad = append(m.bad, err.Error())
	}
	for _, e := range entries {
		text, err := os.ReadFile(filepath.Join(m.Folder, e.Name()))
		if errors.Is(err, os.ErrNotExist) {
			continue
		} else if err != nil {
			m.bad = append(m.bad, err.Error())
		}
		sum := sha256.Sum256([]byte(e.Name() + string(text)))
		files[hex.EncodeToString(sum[:16])] = e.Name()
	}
	for component, n := range m.Blind { // a manifest is noticed after it has been removed blind times
		if file := component + ".yaml"; n > 0 && !slices.Contains(slices.Collect(maps.Values(files)), file) && !m.busy(file) {
			m.Blind[component] = n - 1
		}
	}
	return files
}

func (m *Kubelet) refuses(file string) bool {
	component := strings.TrimSuffix(file, ".yaml")
	return m.Blind[component] > 0 || m.Stubborn && slices.Contains(m.Log, "start "+component)
}

// busy reports whether the kubelet has not finished with an earlier pod from the same file.
func (m *Kubelet) busy(file string) bool {
	for _, h := range m.Held {
		if h.file == file {
			return true
		}
	}
	return false
}

func (m *Kubelet) take(uid, component, file string) {
	h := &held{component: component, file: file}
	m.Held[uid] = h
	m.makeDir(uid)
	if m.runs(uid) {
		m.makeDir(uid, "containers", component)
		return
	}
	h.CreateSandbox = func() {
		h.CreateSandbox = nil
		m.StartPod(uid, component)
		m.makeDir(uid, "containers", component)
	}
	if m.SandboxDelay == 0 {
		h.CreateSandbox()
		return
	}
	time.AfterFunc(m.SandboxDelay, func() {
		m.Set(func() {
			if h.CreateSandbox != nil {
				h.CreateSandbox()
			}
		})
	})
}

func (m *Kubelet) makeDir(path ...string) {
	if err := os.MkdirAll(filepath.Join(append([]string{m.PodDirs}, path...)...), 0o700); err != nil {
		m.bad = append(m.bad, err.Error())
	}
}

// end stops a pod whose manifest is removed, and removes its directory. A container that ignores SIGTERM
// takes half a minute.
func (m *Kubelet) end(uid string, h *held) {
	if h.CreateSandbox != nil {
		return
	}
	if m.runs(uid) {
		if h.killed.IsZero() {
			h.killed = time.Now()
		}
		if !m.IgnoresSIGTERM[h.component] || time.Since(h.killed) > 30*time.Second {
			m.kill(func(p cri.Pod) bool { return p.UID == uid })
		}
		return
	}
	if m.Again[h.component] > 0 {
		m.Again[h.component]--
		m.StartPod(uid, h.component)
		h.gone = time.Time{}
		return
	}
	if h.gone.IsZero() {
		h.gone = time.Now()
	}
	if time.Since(h.gone) >= m.ReleaseDelay+m.Lingering[h.component] {
		delete(m.Held, uid)
		if err := os.RemoveAll(filepath.Join(m.PodDirs, uid)); err != nil {
			m.bad = append(m.bad, err.Error())
		}
	}
}

func (m *Kubelet) runs(uid string) bool {
	return slices.ContainsFunc(m.Sandboxes, func(p cri.Pod) bool { return p.UID == uid && p.Alive() })
}

// StartPod adds a running pod to the runtime.
func (m *Kubelet) StartPod(uid, component string) {
	m.next++
	p := cri.Pod{
		ID: fmt.Sprint("pod", m.next), Name: component + "-cp1", Namespace: "kube-system", UID: uid,
		Static: true, Ready: true, Created: time.Now(),
	}
	if !m.WithoutContainer[component] {
		p.Containers = []cri.Container{{ID: fmt.Sprint("container", m.next), Name: component, State: cri.Running}}
	}
	m.Sandboxes = append([]cri.Pod{p}, m.Sandboxes...)
	m.Log = append(m.Log, "start "+component)
}

// Fill starts a container in the sandbox of the component.
func (m *Kubelet) Fill(component string) {
	m.WithoutContainer[component] = false
	for i := range m.Sandboxes {
		if ComponentOf(m.Sandboxes[i]) == component && m.Sandboxes[i].Ready {
			m.Sandboxes[i].Containers = []cri.Container{{ID: "late", Name: component, State: cri.Running}}
		}
	}
}

// Add adds a pod to the runtime that does not come from the manifests.
func (m *Kubelet) Add(p cri.Pod) { m.Sandboxes = append(m.Sandboxes, p) }

// restart implements RestartKubelet. No pod with a disabled manifest may be alive at that time, because the
// restarted kubelet would keep it running.
func (m *Kubelet) restart(ctx context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.Log = append(m.Log, "restart")
	in := m.manifests()
	for _, p := range m.Sandboxes {
		if p.Static && p.Alive() && in[p.UID] == "" && strings.HasSuffix(p.Name, "-cp1") {
			m.bad = append(m.bad, "the kubelet was restarted while "+p.Name+" was alive, whose manifest is disabled")
		}
	}
	if m.RestartErr != nil {
		return m.RestartErr
	}
	m.MissesRemoval, m.Stubborn, m.Blind, m.WithoutContainer = false, false, map[string]int{}, map[string]bool{}
	for uid := range m.Held {
		delete(m.Held, uid)
	}
	return ctx.Err()
}

// Pods implements controlplane.Runtime.
func (m *Kubelet) Pods(ctx context.Context, f cri.Filter) ([]cri.Pod, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.RuntimeErr != nil {
		return nil, m.RuntimeErr
	}
	var pods []cri.Pod
	for _, p := range m.Sandboxes {
		if !f.Static || p.Static {
			p.Containers = slices.Clone(p.Containers)
			pods = append(pods, p)
		}
	}
	if m.OnList != nil {
		m.OnList()
	}
	return pods, ctx.Err()
}

// Stop implements controlplane.Runtime.
func (m *Kubelet) Stop(ctx context.Context, p cri.Pod, grace time.Duration) error {
	if !p.Alive() {
		return nil
	}
	if m.IgnoresSIGTERM[ComponentOf(p)] {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(grace):
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.RuntimeErr != nil {
		return m.RuntimeErr
	}
	m.Log = append(m.Log, "stop "+ComponentOf(p))
	m.kill(func(q cri.Pod) bool { return q.ID == p.ID })
	return nil
}

func (m *Kubelet) kill(which func(cri.Pod) bool) {
	for i := range m.Sandboxes {
		if which(m.Sandboxes[i]) {
			m.Sandboxes[i].Ready = false
			m.Sandboxes[i].Containers = slices.Clone(m.Sandboxes[i].Containers)
			for j := range m.Sandboxes[i].Containers {
				m.Sandboxes[i].Containers[j].State = cri.Exited
			}
		}
	}
}

// Remove implements controlplane.Runtime.
func (m *Kubelet) Remove(_ context.Context, p cri.Pod) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.RuntimeErr != nil {
		return m.RuntimeErr
	}
	if c := ComponentOf(p); m.Refusals[c] > 0 {
		m.Refusals[c]--
		return errors.New(`failed to set removing state for container: container is already in removing state`)
	}
	m.Sandboxes = slices.DeleteFunc(m.Sandboxes, func(q cri.Pod) bool {
		if q.ID == p.ID && q.Alive() {
			m.bad = append(m.bad, "pod "+q.Name+" was removed while it was alive")
		}
		return q.ID == p.ID
	})
	return nil
}

// ComponentOf returns the component of a pod in the runtime.
func ComponentOf(p cri.Pod) string { return strings.TrimSuffix(p.Name, "-cp1") }

// Running returns the components that are running, sorted.
func (m *Kubelet) Running() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var names []string
	for _, p := range m.Sandboxes {
		for _, c := range p.Containers {
			if c.State == cri.Running && strings.HasSuffix(p.Name, "-cp1") {
				names = append(names, c.Name)
			}
		}
	}
	slices.Sort(names)
	return names
}

// Happened returns how often line is in the log.
func (m *Kubelet) Happened(line string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := 0
	for _, l := range m.Log {
		if l == line {
			n++
		}
	}
	return n
}

// Well fails the test if something happened that must never happen.
func (m *Kubelet) Well(t *testing.T) {
	t.Helper()
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, what := range m.bad {
		t.Error(what)
	}
}

// Set changes the faults of the kubelet or the runtime.
func (m *Kubelet) Set(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}

// Frozen is a container runtime with pods that no call changes.
type Frozen []cri.Pod

// Pods implements controlplane.Runtime.
func (f Frozen) Pods(context.Context, cri.Filter) ([]cri.Pod, error) { return f, nil }

// Stop implements controlplane.Runtime.
func (Frozen) Stop(context.Context, cri.Pod, time.Duration) error { return nil }

// Remove implements controlplane.Runtime.
func (Frozen) Remove(context.Context, cri.Pod) error { return nil }

// Etcd returns a runtime with one pod, which has these containers of etcd.
func Etcd(containers ...cri.Container) Frozen {
	for i := range containers {
		containers[i].Name = controlplane.Etcd
	}
	return Frozen{{
		Name: "etcd-cp1", Namespace: "kube-system", Static: true, Ready: containers[len(containers)-1].State != cri.Exited, Containers: containers,
	}}
}
