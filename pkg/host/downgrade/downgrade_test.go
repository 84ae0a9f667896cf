package downgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// files are the manifests that a real kubeadm has written, by component, and its configuration.
type files map[string]string

const config = "kubeadm-config"

func written(t *testing.T, patch string) files {
	t.Helper()
	const data = "../../../test/tools/kubeadm/testdata/"
	if patch != "" {
		patch = data + patch + ".patch"
	}
	dir, f := kit.Patched(t, data+"plain", patch), files{}
	for _, name := range append(nodesetup.Components(), config) {
		path := filepath.Join(dir, "manifests", name+".yaml")
		if name == config {
			path = filepath.Join(dir, name+".yaml")
		}
		text, err := os.ReadFile(path)
		kit.Must(t, err)
		f[name] = string(text)
	}
	return f
}

// with returns the files with a text replaced in all of them.
func (f files) with(t *testing.T, old, new string) files {
	t.Helper()
	changed := files{}
	for name, text := range f {
		changed[name] = strings.ReplaceAll(text, old, new)
	}
	if maps.Equal(f, changed) {
		t.Fatalf("no file contains %q", old)
	}
	return changed
}

// node returns cp1 with these manifests. The restored data will be in /var/lib/new.
func (f files) node(t *testing.T) Node {
	t.Helper()
	n := Node{Name: "cp1", Dir: t.TempDir(), Current: map[string]*staticpod.Manifest{}, Data: "/var/lib/new"}
	for _, name := range nodesetup.Components() {
		m, err := staticpod.Parse([]byte(f[name]))
		kit.Must(t, err)
		n.Current[name] = m
	}
	return n
}

// backUp stores the manifests on a node, as an upgrade at that time does.
func (f files) backUp(t *testing.T, n Node, time string) {
	t.Helper()
	dir := filepath.Join(n.backups(), backupPrefix+time)
	kit.Must(t, os.MkdirAll(dir, 0o700))
	for name, text := range f {
		kit.Must(t, os.WriteFile(filepath.Join(dir, name+".yaml"), []byte(text), 0o600))
	}
}

// mirrors returns the mirror pods of a node, with what the kubelet and the API server add to them.
func (f files) mirrors(t *testing.T, node string, change ...func(*corev1.Pod)) (all []fixture.Value) {
	t.Helper()
	for _, name := range nodesetup.Components() {
		var pod corev1.Pod
		kit.Must(t, yaml.Unmarshal([]byte(f[name]), &pod))
		pod.Name, pod.UID, pod.Status.Phase = name+"-"+node, "1", corev1.PodRunning
		kit.Must(t, yaml.Unmarshal([]byte(`{metadata: {annotations: {kubernetes.io/config.mirror: a, kubernetes.io/config.source: file}}, spec: {
			nodeName: `+node+`, restartPolicy: Always, dnsPolicy: ClusterFirst, schedulerName: default-scheduler, enableServiceLinks: true,
			terminationGracePeriodSeconds: 30, preemptionPolicy: PreemptLowerPriority, tolerations: [{effect: NoExecute, operator: Exists}]}}`), &pod))
		c := &pod.Spec.Containers[0]
		c.TerminationMessagePath, c.TerminationMessagePolicy, c.LivenessProbe.SuccessThreshold = "/dev/termination-log", "File", 1
		for i := range c.Ports {
			c.Ports[i].HostPort = c.Ports[i].ContainerPort
		}
		for _, do := range change {
			do(&pod)
		}
		text, err := json.Marshal(pod)
		kit.Must(t, err)
		all = append(all, fixture.Value{Key: "/registry/pods/kube-system/" + pod.Name, Value: text})
	}
	return all
}

// past returns the control plane in a snapshot of etcd 3.6 with the configuration and more objects.
func (f files) past(t *testing.T, objects ...fixture.Value) *Past {
	t.Helper()
	value := []byte("k8s:enc:aescbc:v1:key:x")
	if f[config] != "" {
		value = fmt.Appendf(nil, `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"kubeadm-config"},"data":{"ClusterConfiguration":%q}}`, f[config])
	}
	path := filepath.Join(t.TempDir(), "snapshot.db")
	objects = append([]fixture.Value{{Key: "/registry/configmaps/kube-system/kubeadm-config", Value: value}}, objects...)
	kit.Must(t, fixture.Write(path, fixture.Options{Keys: 10, Bytes: 10_000, Also: objects}))
	file, err := snapshot.OpenContext(t.Context(), path)
	kit.Must(t, err)
	defer file.Close()
	p, err := Read(t.Context(), file)
	kit.Must(t, err)
	p.Etcd = "3.6"
	return p
}

// A manifest that would not work on this node is not used.
func TestUnusableBackup(t *testing.T) {
	t.Parallel()
	newer, old := written(t, ""), written(t, "v1.36-plain")
	past := old.past(t, old.mirrors(t, "cp1")...)
	for name, tc := range map[string]struct{ component, old, new string }{
		"another address":   {nodesetup.APIServerComponent, "--advertise-address=198.51.100.11", "--advertise-address=198.51.100.99"},
		"another port":      {nodesetup.APIServerComponent, "--secure-port=6443", "--secure-port=8443"},
		"another prefix":    {nodesetup.APIServerComponent, "--secure-port=6443", "--secure-port=6443\n    - --etcd-prefix=/other"},
		"another peer URL":  {nodesetup.EtcdComponent, "peer-urls=https://198.51.100.11", "peer-urls=https://198.51.100.99"},
		"another member":    {nodesetup.EtcdComponent, "--name=cp1", "--name=cp9"},
		"a separate log":    {nodesetup.EtcdComponent, "--name=cp1", "--name=cp1\n    - --wal-dir=/var/lib/etcd/wal"},
		"force-new-cluster": {nodesetup.EtcdComponent, "--name=cp1", "--name=cp1\n    - --force-new-cluster"},
		"another pod":       {nodesetup.SchedulerComponent, "\n  name: kube-scheduler", "\n  name: other"},
		"not a pod":         {nodesetup.SchedulerComponent, "  - command:\n    - kube-scheduler", "}"},
	} {
		n := newer.node(t)
		old.with(t, tc.old, tc.new).backUp(t, n, "2026-12-02-00-00-00")
		found, err := past.Manifests(t.Context(), n)
		if err != nil || len(found) != len(nodesetup.Components()) {
			t.Fatalf("%s: %d manifests, %v", name, len(found), err)
		}
		for _, m := range found {
			if fromPod := m.Source == "the pods in the snapshot"; fromPod != (m.Component == tc.component) {
				t.Errorf("%s: %s is from %s", name, m.Component, m.Source)
			}
		}
	}
}

// The old manifest or the snapshot decides about etcd's image, and never kubeadm.
func TestImageOfEtcd(t *testing.T) {
	t.Parallel()
	newer, old := written(t, ""), written(t, "v1.36-plain")
	ahead := old.with(t, "etcd:3.6.8-0", "etcd:3.7.0-0")
	other := old.with(t, "198.51.100.11", "198.51.100.12").mirrors(t, "cp2")
	pinned := old.with(t, "    dataDir: /var/lib/etcd\n", "    dataDir: /var/lib/etcd\n    imageTag: 3.6.5-0\n")
	for name, tc := range map[string]struct {
		past *Past
		want string // "" is an error
	}{
		"of another node":               {old.past(t, other...), "3.6.8-0"},
		"this one was ahead":            {old.past(t, append(ahead.mirrors(t, "cp1"), other...)...), "3.6.8-0"},
		"from the configuration":        {pinned.past(t), "3.6.5-0"},
		"the snapshot does not show it": {old.past(t), ""},
	} {
		n := ahead.node(t)
		found, err := tc.past.Manifests(t.Context(), n)
		if tc.want == "" {
			if !errors.Is(err, ErrRefused) || !strings.Contains(hint.Of(err), n.ownBackup()) {
				t.Errorf("%s: %v", name, err)
			}
			old.backUp(t, n, "old") // as the hint says
			found, err = tc.past.Manifests(t.Context(), n)
			tc.want = "3.6.8-0"
		}
		want := strings.NewReplacer("3.7.0-0", tc.want, "path: /var/lib/etcd\n", "path: /var/lib/new\n").Replace(newer[nodesetup.EtcdComponent])
		if err != nil || len(found) != 1 || string(found[0].Bytes()) != want {
			t.Errorf("%s: %+v, %v", name, found, err)
		}
	}
}

// Each situation without a safe way back is refused, with its reason.
func TestRefused(t *testing.T) {
	newer, old := written(t, ""), written(t, "v1.36-plain")
	hidden := maps.Clone(old)
	delete(hidden, config)
	sidecar := func(p *corev1.Pod) {
		p.Spec.Containers = append(p.Spec.Containers, corev1.Container{Name: "proxy", Image: "proxy"})
	}
	token := func(p *corev1.Pod) { p.Spec.Volumes = append(p.Spec.Volumes, corev1.Volume{Name: "token"}) }
	ordinary := func(p *corev1.Pod) { p.Annotations = nil }
	cases := []struct {
		past *Past
		now  files
		want string
	}{
		{old.past(t, append(old.mirrors(t, "cp1"), newer.mirrors(t, "cp2")...)...), newer, "taken during an upgrade: the cluster had Kubernetes v1.36.3, and the API server of cp2 had v1.37.2"},
		{newer.past(t, old.mirrors(t, "cp1")...), newer, "taken during an upgrade: the cluster had Kubernetes v1.37.2, and the API server of cp1 had v1.36.3"},
		{hidden.past(t, append(old.mirrors(t, "cp1"), newer.mirrors(t, "cp2")...)...), newer, "taken during an upgrade"},
		{newer.past(t, newer.mirrors(t, "cp1")...), old, "which is newer than v1.36.3 on this node"},
		{old.past(t, old.with(t, "etcd:3.6.8-0", "etcd:3.7.0-0").mirrors(t, "cp1")...), old, "the snapshot is from etcd 3.7.0, which is newer than 3.6.8"},
		{hidden.past(t), newer, "does not show its version"},
		{old.past(t), newer, "the snapshot has no readable pod kube-apiserver-cp1; kubeadm cannot write one: it is not on the PATH"},
		{old.past(t, old.mirrors(t, "cp1", ordinary)...), newer, "no readable pod"},
		{old.past(t, old.mirrors(t, "cp1", sidecar)...), newer, "has the container proxy, which an admission webhook may have added"},
		{old.past(t, old.mirrors(t, "cp1", token)...), newer, "has the volume token"},
	}
	t.Setenv("PATH", "")
	for _, tc := range cases {
		_, err := tc.past.Version()
		if err == nil {
			_, err = tc.past.Manifests(t.Context(), tc.now.node(t))
		}
		if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), tc.want) || hint.Of(err) == "" {
			t.Errorf("got %v, want %q", err, tc.want)
		}
	}
}

// kubeadm's configuration does not have the version of etcd, so an old kubeadm only helps with the other components.
func TestHintForMissingManifest(t *testing.T) {
	newer, old := written(t, ""), written(t, "v1.36-plain")
	t.Setenv("PATH", "")
	for component, suggestsKubeadm := range map[string]bool{nodesetup.EtcdComponent: false, nodesetup.APIServerComponent: true} {
		unreadable := func(p *corev1.Pod) {
			if p.Spec.Containers[0].Name == component {
				p.Annotations = nil
			}
		}
		_, err := old.past(t, old.mirrors(t, "cp1", unreadable)...).Manifests(t.Context(), newer.node(t))
		if !errors.Is(err, ErrRefused) || strings.Contains(hint.Of(err), "install kubeadm") != suggestsKubeadm {
			t.Errorf("%s: %v; hint: %s", component, err, hint.Of(err))
		}
	}
}

// Clusters that differ from kubeadm's defaults find their manifests, too.
func TestOtherClusters(t *testing.T) {
	t.Parallel()
	newer, old := written(t, ""), written(t, "v1.36-plain")
	hidden := maps.Clone(old)
	delete(hidden, config)
	vendor := old.with(t, ":v1.36.3\n", ":v1.36.3_vendor.1\n").with(t, "Version: v1.36.3", "Version: v1.36.3+vendor.1")
	digest := old.with(t, ":v1.36.3\n", "@sha256:36\n")
	patch := newer.with(t, "v1.37.2", "v1.37.0")
	for name, tc := range map[string]struct {
		old        files
		node       string // in the snapshot; "" if it has no pods
		components int
	}{
		"encrypted ConfigMaps":     {hidden, "cp1", 4},
		"another name of the node": {old, "cp1.example.com", 4},
		"tags of a vendor":         {vendor, "", 4},
		"images by digest":         {digest, "cp1", 4},
		"a patch release":          {patch, "cp1", 3},
	} {
		n, past := newer.node(t), tc.old.past(t)
		if tc.node != "" {
			past = tc.old.past(t, tc.old.mirrors(t, tc.node)...)
		} else {
			tc.old.backUp(t, n, "2026-12-02-00-00-00")
		}
		if _, err := past.Version(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		found, err := past.Manifests(t.Context(), n)
		if err != nil || len(found) != tc.components || string(found[0].Bytes()) != tc.old[nodesetup.APIServerComponent] {
			t.Errorf("%s: %d manifests, %v", name, len(found), err)
		}
	}
}

// A kubeadm outside of PATH is started, as on minikube.
func TestKubeadmOutsidePath(t *testing.T) {
	node := written(t, "").node(t)
	past := written(t, "v1.36-plain").past(t)
	node.Programs = t.TempDir()
	kit.Must(t, os.WriteFile(filepath.Join(node.Programs, "kubeadm"), []byte("#!/bin/sh\necho started >&2; exit 1\n"), 0o700))
	t.Setenv("PATH", "")

	_, err := past.Version()
	kit.Must(t, err)
	if _, err := past.Manifests(t.Context(), node); err == nil || !strings.Contains(err.Error(), "exit status 1: started") {
		t.Errorf("got %v", err)
	}
}

// TestEncryptionSinceUpgrade checks that no old manifest turns the encryption off, and follows the hint of the refusal.
func TestEncryptionSinceUpgrade(t *testing.T) {
	t.Parallel()
	const program, encrypting = "    - kube-apiserver\n", "    - kube-apiserver\n    - --encryption-provider-config=/etc/kubernetes/pki/keys.yaml\n"
	old := written(t, "v1.36-plain")
	n := written(t, "").with(t, program, encrypting).node(t)
	old.backUp(t, n, "2026-12-02-00-00-00")
	past := old.past(t, old.mirrors(t, "cp1")...)

	if _, err := past.Manifests(t.Context(), n); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "lacks --encryption-provider-config") {
		t.Fatalf("got %v", err)
	}

	old.with(t, program, encrypting).backUp(t, n, "old")
	found, err := past.Manifests(t.Context(), n)
	kit.Must(t, err)
	for _, m := range found {
		if m.Component == nodesetup.APIServerComponent && !isEncrypting(m.Manifest) {
			t.Errorf("the manifest from %s has no encryption", m.Source)
		}
	}
}
