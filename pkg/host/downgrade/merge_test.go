package downgrade

import (
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func podOf(t *testing.T, manifest string) *corev1.Pod {
	t.Helper()
	var pod corev1.Pod
	kit.Must(t, yaml.UnmarshalStrict([]byte(manifest), &pod))
	return &pod
}

// fill gives a value and everything below it a value that kubeadm does not use.
func fill(v reflect.Value) {
	switch v.Interface().(type) {
	case resource.Quantity:
		v.Set(reflect.ValueOf(resource.MustParse("7Mi")))
		return
	case intstr.IntOrString:
		v.Set(reflect.ValueOf(intstr.FromInt32(7)))
		return
	}
	switch v.Kind() {
	case reflect.String:
		v.SetString("admitted")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int32, reflect.Int64:
		v.SetInt(7)
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.Append(v, reflect.Zero(v.Type().Elem())))
		fill(v.Index(v.Len() - 1))
	case reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key)
		fill(value)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case reflect.Struct:
		for i := range v.NumField() {
			if v.Field(i).CanSet() {
				fill(v.Field(i))
			}
		}
	}
}

// Whichever field of a mirror pod admission changes, the manifest does not get the change, and the plan shows it. The
// exceptions are the fields that the mirror pod is meant to provide.
func TestEveryFieldOfAMirrorPod(t *testing.T) {
	t.Parallel()
	newer, old := written(t, "")[nodesetup.APIServerComponent], written(t, "v1.36-plain")[nodesetup.APIServerComponent]
	provided := strings.Fields("Containers InitContainers Volumes Name Image Command Args LivenessProbe ReadinessProbe StartupProbe")
	provided = append(provided, "HostNetwork") // kubeadm sets it already
	for _, part := range []func(*corev1.Pod) any{
		func(p *corev1.Pod) any { return &p.Spec },
		func(p *corev1.Pod) any { return &p.Spec.Containers[0] },
	} {
		fields := reflect.TypeOf(part(podOf(t, old))).Elem()
		for i := range fields.NumField() {
			field, mirror := fields.Field(i), podOf(t, old)
			if slices.Contains(provided, field.Name) {
				continue
			}
			fill(reflect.ValueOf(part(mirror)).Elem().Field(i))
			merged, err := merge(podOf(t, newer), mirror)
			kit.Must(t, err)
			if diff := cmp.Diff(podOf(t, old), merged); diff != "" {
				t.Errorf("%s: -want +got\n%s", field.Name, diff)
			}
			shown, err := notTaken(nodesetup.APIServerComponent, mirror, merged)
			if name, _, _ := strings.Cut(field.Tag.Get("json"), ","); err != nil || len(shown) == 0 || !strings.HasPrefix(shown[0], name) {
				t.Errorf("%s: the plan shows %q, %v", field.Name, shown, err)
			}
		}
	}
}

// The changes of a LimitRange, of AlwaysPullImages and of a policy stay out of all manifests. The plan shows them,
// without values that may be secret. Manual edits that the upgrade has dropped return.
func TestAdmission(t *testing.T) {
	t.Parallel()
	const (
		mounts  = "    volumeMounts:\n"
		volumes = "  volumes:\n"
	)
	old := written(t, "v1.36-plain").with(t, "--secure-port=6443\n", "--secure-port=6443\n    - --audit-policy-file=/etc/audit/policy.yaml\n").
		with(t, mounts, mounts+"    - mountPath: /etc/audit\n      name: audit\n").with(t, volumes, volumes+"  - hostPath:\n      path: /etc/audit\n    name: audit\n").
		with(t, "failureThreshold: 8", "failureThreshold: 9").with(t, "containerPort: 2381", "containerPort: 2382")
	admit := func(p *corev1.Pod) {
		p.Annotations["kubernetes.io/limit-ranger"], p.Labels["team"] = "secret", "a"
		c := &p.Spec.Containers[0]
		c.ImagePullPolicy, c.Env = corev1.PullAlways, []corev1.EnvVar{{Name: "HTTPS_PROXY", Value: "http://user:secret@proxy"}}
		c.Resources.Limits = corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("256Mi")}
		c.SecurityContext = &corev1.SecurityContext{RunAsNonRoot: new(true)}
	}
	found, err := old.past(t, old.mirrors(t, "cp1", admit)...).Manifests(t.Context(), written(t, "").node(t))
	if err != nil || len(found) != len(nodesetup.Components()) {
		t.Fatalf("%d manifests, %v", len(found), err)
	}
	for _, m := range found {
		if diff := cmp.Diff(strings.Replace(old[m.Component], "path: /var/lib/etcd\n", "path: /var/lib/new\n", 1), string(m.Bytes())); diff != "" {
			t.Errorf("%s: -want +got\n%s", m.Component, diff)
		}
		const want = "annotations.kubernetes.io/limit-ranger labels.team=a env.HTTPS_PROXY imagePullPolicy=Always resources.limits.memory=256Mi securityContext.runAsNonRoot=true"
		if got := strings.Join(m.NotTaken, " "); got != want {
			t.Errorf("%s: got %s, want %s", m.Component, got, want)
		}
	}
}

// The values that stay from the manifest on the node keep the volumes that they need.
func TestVolumesOfTheNode(t *testing.T) {
	t.Parallel()
	current := podOf(t, `spec: {containers: [
  {name: a, env: [{name: SSL_CERT_FILE, value: /ca/ca.crt}], volumeMounts: [{name: ca, mountPath: /ca}, {name: tmp, mountPath: /tmp}, {name: new, mountPath: /c}]},
  {name: sidecar, volumeMounts: [{name: socket, mountPath: /socket}]}],
  volumes: [{name: ca, hostPath: {path: /ca}}, {name: tmp, emptyDir: {}}, {name: new, hostPath: {path: /c}}, {name: socket, hostPath: {path: /socket}}]}`)
	mirror := podOf(t, `spec: {containers: [{name: a, volumeMounts: [{name: old, mountPath: /old}]}], volumes: [{name: old, hostPath: {path: /old}}]}`)
	want := podOf(t, `spec: {containers: [
  {name: a, env: [{name: SSL_CERT_FILE, value: /ca/ca.crt}], volumeMounts: [{name: old, mountPath: /old}, {name: ca, mountPath: /ca}, {name: tmp, mountPath: /tmp}]},
  {name: sidecar, volumeMounts: [{name: socket, mountPath: /socket}]}],
  volumes: [{name: old, hostPath: {path: /old}}, {name: ca, hostPath: {path: /ca}}, {name: tmp, emptyDir: {}}, {name: socket, hostPath: {path: /socket}}]}`)
	got, err := merge(current, mirror)
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v: -want +got\n%s", err, diff)
	}
}

// A mirror pod is not used if its command does not work with the variables of the node.
func TestVariablesOfTheNode(t *testing.T) {
	newer, old := written(t, ""), written(t, "v1.36-plain")
	const image, variable = "    image: registry.k8s.io/", "    env: [{name: ETCD_QUOTA_BACKEND_BYTES, value: '1'}]\n"
	t.Setenv("PATH", "")
	used := old.with(t, image+"kube-scheduler", "    - --v=$(ETCD_QUOTA_BACKEND_BYTES)\n"+variable+image+"kube-scheduler")
	_, err := used.past(t, used.mirrors(t, "cp1")...).Manifests(t.Context(), newer.node(t))
	if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "variable ETCD_QUOTA_BACKEND_BYTES") {
		t.Errorf("a variable in the command: %v", err)
	}
	flagged := old.with(t, image+"etcd", "    - --quota-backend-bytes=1\n"+image+"etcd")
	found, err := flagged.past(t, flagged.mirrors(t, "cp1")...).Manifests(t.Context(), newer.with(t, image+"etcd", variable+image+"etcd").node(t))
	kit.Must(t, err)
	if etcd := found[len(found)-1]; etcd.Source != "the current manifest" {
		t.Errorf("a variable and a flag: from %s:\n%s", etcd.Source, etcd.Bytes())
	}
}
