package s3

import (
	"errors"
	"net/http"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

// TestCodeDecides sends each code with the statuses that providers use for any error.
func TestCodeDecides(t *testing.T) {
	t.Parallel()
	b := &bucket{url: "s3://backups/prod"}
	for code, want := range map[string]struct {
		hint   string
		denied bool
	}{
		"QuotaExceeded":              {"raise its quota", false},
		"XMinioStorageFull":          {"raise its quota", false},
		"Unauthorized":               {"check AWS_ACCESS_KEY_ID", true},
		"ObjectLockedByBucketPolicy": {"a lock protects", true},
		"AccessDenied":               {"these credentials need", true},
		"PermanentRedirect":          {"AWS_REGION", false},
		"SlowDown":                   {"", false},
	} {
		for _, status := range []int{http.StatusBadRequest, http.StatusUnauthorized, http.StatusForbidden, http.StatusConflict, http.StatusInsufficientStorage} {
			err := b.explain(t.Context(), "next", minio.ErrorResponse{Code: code, StatusCode: status, Message: "refused"})
			if !strings.Contains(hint.Of(err), want.hint) || errors.Is(err, store.ErrDenied) != want.denied {
				t.Errorf("%s, %d: %v; %s", code, status, err, hint.Of(err))
			}
		}
	}
}
