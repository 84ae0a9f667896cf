package azure

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

// Azure keeps earlier content in three ways: as a version, as a snapshot, or by marking the blob itself as deleted. The
// ID of a store.Version is the time of a version or snapshot followed by its kind, or else one of the words.
const (
	versionKind  = " version"
	snapshotKind = " snapshot"
	blobID       = "blob"    // the blob itself, if it is not a version
	deletionID   = "deleted" // stands for the deletion, of which Azure has no record
)

// listed returns what to ask for in a list, the most complete first. Some kinds of accounts, such as those with a
// hierarchical namespace, do not have all of it.
func listed() []container.ListBlobsInclude {
	return []container.ListBlobsInclude{{Deleted: true, Versions: true, Snapshots: true}, {Deleted: true, Versions: true}, {Deleted: true}}
}

// Versions implements store.Versioned.
func (b *bucket) Versions(ctx context.Context, folder string) ([]store.Version, error) {
	return b.VersionsAfter(ctx, folder, "")
}

// VersionsAfter is Versions for the names after another one.
func (b *bucket) VersionsAfter(ctx context.Context, folder, after string) ([]store.Version, error) {
	for i := int(b.refusedLists.Load()); ; i++ {
		folders, items, err := b.items(ctx, folder, after, listed()[i])
		switch {
		case err == nil:
			b.refusedLists.Store(int32(i))
			return slices.DeleteFunc(b.versionsOf(folder, folders, items), func(v store.Version) bool { return v.Name <= after }), ctx.Err()
		case answerOf(err).status != http.StatusBadRequest && answerOf(err).status != http.StatusConflict:
			return nil, b.explain(ctx, folder, err)
		case i+1 == len(listed()):
			return nil, fmt.Errorf("%w: %w", store.ErrNoVersions, b.explain(ctx, folder, err))
		}
	}
}

// versionsOf returns the versions in a list, in the order of store.Versioned.
func (b *bucket) versionsOf(folder string, folders []string, items []*container.BlobItem) (all []store.Version) {
	newest := map[string]string{} // ID, by name
	for _, o := range items {
		v := store.Version{
			Entry:       b.entryOf(o),
			ID:          blobID,
			Tag:         hex.EncodeToString(o.Properties.ContentMD5),
			SoftDeleted: valueOf(o.Deleted) || o.Properties.DeletedTime != nil,
		}
		switch {
		case v.Name == folder:
			continue
		case valueOf(o.Snapshot) != "":
			v.ID = *o.Snapshot + snapshotKind
		case valueOf(o.VersionID) != "":
			v.ID = *o.VersionID + versionKind
		}

		currentVersion := valueOf(o.Snapshot) == "" && valueOf(o.IsCurrentVersion)
		isCurrent := v.ID == blobID || currentVersion
		if !v.SoftDeleted && isCurrent {
			newest[v.Name] = v.ID
		}
		all = append(all, v)
	}

	for _, v := range all { // range does not visit what is appended
		if newest[v.Name] == "" {
			newest[v.Name] = deletionID
			all = append(all, store.Version{Entry: store.Entry{Name: v.Name}, ID: deletionID, Deleted: true})
		}
	}

	for _, name := range folders {
		all = append(all, store.Version{Entry: store.Entry{Name: name}})
	}

	rank := func(v store.Version) int {
		if v.ID == newest[v.Name] {
			return 0
		}
		return 1
	}
	slices.SortFunc(all, func(x, y store.Version) int {
		return cmp.Or(strings.Compare(x.Name, y.Name), cmp.Compare(rank(x), rank(y)), strings.Compare(y.ID, x.ID))
	})
	return all
}

// valueOf returns the zero value for a field that is missing from a response.
func valueOf[T any](field *T) (value T) {
	if field == nil {
		return value
	}
	return *field
}

// GetVersion implements store.Versioned.
func (b *bucket) GetVersion(ctx context.Context, name, id string) (io.ReadCloser, error) {
	o := b.client.NewBlobClient(b.prefix + name)
	var err error
	if at, is := strings.CutSuffix(id, versionKind); is {
		o, err = o.WithVersionID(at)
	} else if at, is := strings.CutSuffix(id, snapshotKind); is {
		o, err = o.WithSnapshot(at)
	}
	if err != nil {
		return nil, b.explain(ctx, name, err)
	}

	content, err := b.download(ctx, name, o)
	if errors.Is(err, errArchived) && id != blobID { // the command for the blob does not change this version
		return nil, hint.New(err, "in the Azure portal, change the tier of its version or snapshot of %s to Hot, and wait until Azure has moved it, which takes hours", strings.Fields(id)[0])
	}
	return content, err
}

// MakeCurrent implements store.Versioned. It uploads the content again, because a copy within Azure continues in the
// background, and leaves an empty blob if it fails.
func (b *bucket) MakeCurrent(ctx context.Context, name, id string) error {
	content, err := b.GetVersion(ctx, name, id)
	if err != nil {
		return err
	}
	defer content.Close()

	file, err := durable.Nameless("etcd-archive-")
	if err != nil {
		return hint.New(fmt.Errorf("create a temporary file for %s: %w", b.objectURL(name), err), "set TMPDIR to a directory that you may write to")
	}
	defer file.Close()
	size, err := io.Copy(file, content)
	if err != nil {
		return err
	}

	put := putWhole
	if size >= blockSize {
		put = putBlocks
	}
	return b.explain(ctx, name, put(ctx, b.client.NewBlockBlobClient(b.prefix+name), file, size, nil))
}

// Undelete makes all soft-deleted versions of an object readable.
func (b *bucket) Undelete(ctx context.Context, name string) error {
	_, err := b.client.NewBlobClient(b.prefix+name).Undelete(ctx, nil)
	return b.explain(ctx, name, err)
}
