package kubeapi

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// TestPages lists 2,000 objects from servers that are slow, forget a list, or refuse it. Each request has a limit.
func TestPages(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		perObject time.Duration
		second    error // answer to the second request
		objects   int
		requests  int
	}{
		"quick":                    {0, nil, 2000, 4},
		"longer than the timeout":  {10 * time.Millisecond, nil, 2000, 4},
		"too slow for whole pages": {50 * time.Millisecond, nil, 2000, 21},
		"silent":                   {time.Hour, nil, 0, 3},
		"compacted":                {0, &apierrors.StatusError{ErrStatus: metav1.Status{Code: 410, ListMeta: metav1.ListMeta{Continue: "500"}}}, 2000, 5},
		"refused":                  {0, apierrors.NewUnauthorized("no"), 500, 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			objects, requests := 0, 0
			list := func(ctx context.Context, o metav1.ListOptions) (*corev1.NodeList, error) {
				if requests++; requests == 2 && tc.second != nil {
					return nil, tc.second
				}
				select {
				case <-ctx.Done():
					return nil, ctx.Err()
				case <-time.After(time.Duration(o.Limit) * tc.perObject):
				}
				from, _ := strconv.ParseInt(o.Continue, 10, 64)
				page := &corev1.NodeList{Items: make([]corev1.Node, o.Limit)}
				if o.Limit > 0 && from+o.Limit < 2000 {
					page.Continue = fmt.Sprint(from + o.Limit)
				}
				return page, nil
			}
			err := Pages(t.Context(), 10*time.Second, metav1.ListOptions{}, list, func(page *corev1.NodeList) error {
				objects += len(page.Items)
				return nil
			})
			if objects != tc.objects || requests != tc.requests || (err == nil) != (objects == 2000) {
				t.Errorf("%s: %d objects in %d requests: %v", name, objects, requests, err)
			}
		})
	}
}
