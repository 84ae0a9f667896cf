package downgrade

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
)

// Each state that an upgrade passes after the start of the new API server is refused. States that only look similar
// are not.
func TestStatesOfAnUpgrade(t *testing.T) {
	t.Parallel()
	newer, old := written(t, ""), written(t, "v1.36-plain")
	object := func(key, kind, label, manager string) []fixture.Value {
		return []fixture.Value{{Key: "/registry/" + key + "/x", Value: fmt.Appendf(nil,
			`{"apiVersion":"a/v1","kind":%q,"metadata":{"name":"x","labels":{%s},"managedFields":[{"manager":%q}]}}`, kind, label, manager)}}
	}
	const services, automanaged, bootstrapping = "apiregistration.k8s.io/apiservices", `"kube-aggregator.kubernetes.io/automanaged":`, `"kubernetes.io/bootstrapping":"rbac-defaults"`
	service := object(services, "APIService", automanaged+`"onstart"`, "kube-apiserver")
	role := object("clusterroles", "ClusterRole", bootstrapping, "kube-apiserver")
	pods := old.mirrors(t, "cp1") // the API server's is the first
	running := old.mirrors(t, "cp1", func(p *corev1.Pod) {
		c := p.Spec.Containers[0]
		p.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: c.Name, Image: strings.Replace(c.Image, "v1.36.3", "v1.37.2", 1)}}
	})
	for name, tc := range map[string]struct {
		objects []fixture.Value // in the order of their revisions
		want    string          // "" if the state is accepted
	}{
		"before the upgrade":           {slices.Concat(service, role, pods), ""},
		"a new CRD":                    {slices.Concat(pods, object(services, "APIService", automanaged+`"true"`, "kube-apiserver")), ""},
		"a new role of an add-on":      {slices.Concat(pods, object("clusterroles", "ClusterRole", bootstrapping, "kubeadm")), ""},
		"a cluster without pods":       {service, ""},
		"only etcd is upgraded":        {slices.Concat(pods[:3], newer.mirrors(t, "cp1")[3:]), ""},
		"a new built-in API":           {slices.Concat(pods, service), "had just created apiservices/x"},
		"a new built-in role":          {slices.Concat(pods, role), "had just created clusterroles/x"},
		"the new image in the status":  {slices.Concat(service, running[:1], pods[1:]), "the API server of cp1 had v1.37.2"},
		"the old pod is deleted":       {slices.Concat(service, pods[1:]), "had just created"},
		"the new pod exists":           {slices.Concat(service, newer.mirrors(t, "cp1")[:1], pods[1:]), "the API server of cp1 had v1.37.2"},
		"only the scheduler has a pod": {newer.mirrors(t, "cp1")[2:3], "kube-scheduler of cp1 had v1.37.2"},
	} {
		_, err := old.past(t, tc.objects...).Version()
		if tc.want == "" && err != nil || tc.want != "" && (!errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), tc.want) || hint.Of(err) == "") {
			t.Errorf("%s: got %v, want %q", name, err, tc.want)
		}
	}
}
