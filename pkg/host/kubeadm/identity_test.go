package kubeadm_test

import (
	"bytes"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/test/support/certtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func TestStoredUID(t *testing.T) {
	t.Parallel()
	const uid = "c0ffee00-0000-4000-8000-000000000001"
	namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "kube-system", UID: uid, Labels: map[string]string{"a": "b"}}}
	var stored bytes.Buffer
	kit.Must(t, protobuf.NewSerializer(scheme.Scheme, scheme.Scheme).Encode(namespace, &stored))
	for name, tc := range map[string]struct{ value, want string }{
		"protobuf":  {stored.String(), uid},
		"JSON":      {`{"kind":"Namespace","metadata":{"name":"kube-system","uid":"` + uid + `"}}`, uid},
		"encrypted": {"k8s:enc:aescbc:v1:key1:x", ""},
		"cut off":   {stored.String()[:30], ""},
		"nothing":   {"", ""},
	} {
		if got := kubeadm.StoredUID([]byte(tc.value)); got != tc.want {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

// While a CA is being replaced, a file contains the old and the new certificate.
func TestAuthorityDigests(t *testing.T) {
	t.Parallel()
	from := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	a, b := certtest.New(t, from, from.AddDate(1, 0, 0)).PEM, certtest.New(t, from, from.AddDate(1, 0, 0)).PEM
	both := kubeadm.AuthorityDigests(slices.Concat([]byte("a comment\n"), a, b, a))
	if len(both) != 2 || !slices.Contains(both, kubeadm.AuthorityDigests(a)[0]) || !slices.Contains(both, kubeadm.AuthorityDigests(b)[0]) {
		t.Errorf("got %q", both)
	}
	if none := kubeadm.AuthorityDigests([]byte("nothing")); len(none) > 0 {
		t.Errorf("got %q", none)
	}
}
