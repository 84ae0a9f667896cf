package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
	"github.com/etcd-restore/etcd-restore/pkg/internal/hint"
)

const needVersions = "to read earlier versions, these credentials need s3:ListBucketVersions for the bucket, and s3:GetObjectVersion for its objects"

// Versions implements store.Versioned.
func (b *bucket) Versions(ctx context.Context, folder string) ([]store.Version, error) {
	return b.VersionsAfter(ctx, folder, "")
}

// VersionsAfter is Versions for the names after another one.
func (b *bucket) VersionsAfter(ctx context.Context, folder, after string) (all []store.Version, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	opts := minio.ListObjectsOptions{Prefix: b.prefix + folder, WithVersions: true, StartAfter: b.startAfter(folder, after)}
	var seen order
	latest := map[string]string{} // ID of the newest version, by name; stores may list delete markers last
	for o := range b.client.ListObjectsIter(ctx, b.name, opts) {
		switch {
		case ctx.Err() != nil:
			return nil, ctx.Err()
		case o.Err == nil:
		case minio.ToErrorResponse(o.Err).Code == minio.NoSuchBucket, statusOf(o.Err) >= http.StatusInternalServerError && statusOf(o.Err) != http.StatusNotImplemented,
			errors.As(o.Err, new(*url.Error)):
			return nil, b.explain(ctx, folder, o.Err)
		case minio.ToErrorResponse(o.Err).Code == minio.AccessDenied:
			return nil, hint.New(fmt.Errorf("%w: %s: %w: %w", store.ErrNoVersions, b.objectURL(folder), store.ErrDenied, o.Err), needVersions)
		default: // the store refuses this request, or answers another one
			return nil, fmt.Errorf("%w: %w", store.ErrNoVersions, b.explain(ctx, folder, o.Err))
		}
		if !o.IsDeleteMarker {
			seen.add(o.Key)
		}
		if name := strings.TrimPrefix(o.Key, b.prefix); name > after && name != folder {
			if o.VersionID == "" && !strings.HasSuffix(name, "/") { // Google has generations instead
				return nil, fmt.Errorf("%w: %s lists them in a format of its own", store.ErrNoVersions, b.url)
			}
			if o.IsLatest {
				latest[name] = o.VersionID
			}
			all = append(all, store.Version{Entry: store.Entry{Name: name, Size: o.Size, Written: o.LastModified}, ID: o.VersionID, Tag: o.ETag, Deleted: o.IsDeleteMarker})
		}
	}
	if !b.noteOrder(seen) && opts.StartAfter != "" {
		return b.VersionsAfter(ctx, folder, after)
	}
	slices.SortStableFunc(all, func(a, b store.Version) int {
		older := func(v store.Version) int {
			if v.ID == latest[v.Name] {
				return 0
			}
			return 1
		}
		return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(older(a), older(b)), b.Written.Compare(a.Written))
	})
	return all, ctx.Err()
}

// GetVersion implements store.Versioned.
func (b *bucket) GetVersion(ctx context.Context, name, id string) (io.ReadCloser, error) {
	r, err := b.open(ctx, name, id)
	if minio.ToErrorResponse(err).Code == minio.AccessDenied {
		return nil, hint.New(b.explain(ctx, name, err), needVersions)
	}
	if err != nil {
		return nil, b.explain(ctx, name, err)
	}
	return r, nil
}

// MakeCurrent implements store.Versioned.
func (b *bucket) MakeCurrent(ctx context.Context, name, id string) error {
	from := minio.CopySrcOptions{Bucket: b.name, Object: b.prefix + name, VersionID: id}
	if b.hasCustomerKey() {
		from.Encryption = encrypt.SSECopy(b.encryption)
	}
	to := minio.CopyDestOptions{Bucket: b.name, Object: b.prefix + name, Encryption: b.encryption}
	_, err := b.client.Client.CopyObject(ctx, to, from)
	if statusOf(err) == http.StatusBadRequest { // one request copies at most 5 GB; stores refuse ranges of small objects
		_, err = b.client.ComposeObject(ctx, to, from)
	}
	return b.explain(ctx, name, err)
}
