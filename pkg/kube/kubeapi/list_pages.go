package kubeapi

import (
	"cmp"
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"
)

// PageSize is the default number of objects in one answer.
const PageSize = 500

// attempts is how often a page is requested from a server that is too slow.
const attempts = 3

// Pages calls visit for each page that list returns. After a timeout, it continues with smaller pages. If etcd is compacted
// meanwhile, it continues in the current state, so the pages may be from different revisions.
func Pages[L metav1.ListInterface](
	ctx context.Context, timeout time.Duration, o metav1.ListOptions, list func(context.Context, metav1.ListOptions) (L, error), visit func(L) error,
) error {
	ctx = klog.NewContext(ctx, klog.Logger{}) // client-go would print the errors that it returns
	o.Limit = cmp.Or(o.Limit, PageSize)

	for failed := 0; ; {
		request, cancel := context.WithTimeout(ctx, timeout)
		page, err := list(request, o)
		slow := request.Err() != nil || apierrors.IsTimeout(err) || apierrors.IsServerTimeout(err)
		cancel()

		if err == nil {
			if err := visit(page); err != nil {
				return err
			}
			if page.GetContinue() == "" {
				return nil
			}
			o.Continue = page.GetContinue()
			failed = 0
			continue
		}

		failed++
		var status apierrors.APIStatus
		switch {
		case failed == attempts || ctx.Err() != nil:
			return err
		case errors.As(err, &status) && status.Status().Continue != "":
			o.Continue = status.Status().Continue
		case slow:
			o.Limit = max(1, o.Limit/5)
		default:
			return err
		}
	}
}
