package undo

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// pagedConfigMaps serves the ConfigMaps with the names 1 to last, and counts the requests for lists.
func pagedConfigMaps(last int, mayList bool, lists *atomic.Int32) http.HandlerFunc {
	const object = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"%d"}}`
	return func(w http.ResponseWriter, r *http.Request) {
		if n, err := strconv.Atoi(filepath.Base(r.URL.Path)); err == nil && n == 0 {
			w.WriteHeader(http.StatusNotFound)
			return
		} else if err == nil {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, object, n)
			return
		}
		if lists.Add(1); !mayList {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		at, _ := strconv.Atoi(r.FormValue("continue")) // 0 for the first page
		var items []string
		for ; at < last && len(items) < pageSize; at++ {
			items = append(items, fmt.Sprintf(object, at+1))
		}
		next := ""
		if at < last {
			next = strconv.Itoa(at)
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"apiVersion":"v1","kind":"ConfigMapList","metadata":{"continue":%q},"items":[%s]}`,
			next, strings.Join(items, ","))
	}
}

// TestReadManyObjects checks that lists and single requests find the same objects.
func TestReadManyObjects(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		objects, others int
		mayList         bool
		lists           int32
	}{{listFrom - 1, 0, true, 0}, {listFrom, 0, true, 1}, {listFrom, 0, false, 1}, {pageSize + 2, 0, true, 2}, {listFrom, 9 * pageSize, true, 2}} {
		var lists, correct atomic.Int32
		server := httptest.NewServer(pagedConfigMaps(tc.objects+tc.others-1, tc.mayList, &lists))
		t.Cleanup(server.Close)
		client, err := dynamic.NewForConfig(&rest.Config{Host: server.URL, QPS: -1})
		kit.Must(t, err)
		mapper := meta.NewDefaultRESTMapper(nil)
		mapper.Add(schema.GroupVersionKind{Version: "v1", Kind: "ConfigMap"}, meta.RESTScopeNamespace)
		items := make([]*Item, tc.objects)
		for n := range items {
			items[n] = &Item{Path: kubeobject.Path{
				Resource: schema.GroupResource{Resource: "configmaps"}, Namespace: "shop", Name: strconv.Itoa(n),
			}}
		}
		c := &Cluster{dynamic: client, mapper: mapper}
		kit.Must(t, c.read(t.Context(), items, nil, func(i *Item, live *unstructured.Unstructured, err error) error {
			if live == nil && i.Name == "0" || live != nil && live.GetName() == i.Name {
				correct.Add(1)
			}
			return err
		}))
		if int(correct.Load()) != tc.objects || lists.Load() != tc.lists {
			t.Errorf("%+v: %d are correct, after %d lists", tc, correct.Load(), lists.Load())
		}
	}
}
