package buckettest

import (
	"context"
	"io"
	"slices"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// ReadVersion returns the content of a version.
func ReadVersion(t *testing.T, b bucket.Versioned, v bucket.Version) string {
	t.Helper()
	object, err := b.GetVersion(t.Context(), v.Name, v.ID)
	kit.Must(t, err)
	content, err := io.ReadAll(object)
	kit.Must(t, err, object.Close())
	return string(content)
}

// Contents returns the content of each version of the objects in a folder, or why it has none.
func Contents(t *testing.T, b bucket.Versioned, folder string) (all []string, ids map[string]string) {
	t.Helper()
	versions, err := b.Versions(t.Context(), folder)
	kit.Must(t, err)
	ids = map[string]string{}
	for _, v := range versions {
		text := v.Name
		switch {
		case v.Deleted:
			text = "deletion"
		case v.SoftDeleted:
			text = "soft-deleted"
		case !v.Folder():
			if text = ReadVersion(t, b, v); v.Size != int64(len(text)) {
				t.Errorf("%+v contains %q", v, text)
			}
		}
		all, ids[text] = append(all, text), v.ID
	}
	return all, ids
}

// Versions checks what archives rely on in a store that keeps versions. With softDelete, the store returns them only
// after Undelete.
func Versions(t *testing.T, b bucket.Versioned, softDelete bool) {
	for _, content := range []string{"first", "the second"} {
		Put(t, b, "line/a", content)
		kit.Must(t, b.Delete(t.Context(), "line/a"))
	}
	if got, _ := Contents(t, b, ""); !slices.Equal(got, []string{"line/"}) || List(t, b, "line/", "") != nil {
		t.Errorf("the folders are %q", got)
	}
	got, ids := Contents(t, b, "line/")
	if softDelete {
		if !slices.Equal(got, []string{"deletion", "soft-deleted", "soft-deleted"}) {
			t.Errorf("%q", got)
		}
		kit.Must(t, b.(interface {
			Undelete(ctx context.Context, name string) error
		}).Undelete(t.Context(), "line/a"))
		got, ids = Contents(t, b, "line/")
	} else if got[0] != "deletion" {
		t.Errorf("%q", got)
	}
	if got = slices.DeleteFunc(got, func(text string) bool { return text == "deletion" }); !slices.Equal(got, []string{"the second", "first"}) {
		t.Errorf("%q", got)
	}
	kit.Must(t, b.MakeCurrent(t.Context(), "line/a", ids["first"]))
	if got, _ := Contents(t, b, "line/"); Read(t, b, "line/a") != "first" || got[0] != "first" || got[len(got)-1] != "first" {
		t.Errorf("after the first one was made current: %q", got)
	}
	kit.Must(t, b.Delete(t.Context(), "line/a"))
	if !softDelete {
		emptyVersion(t, b)
	}
}

// emptyVersion brings back an empty object, such as a record of prune. It cannot be copied in parts.
func emptyVersion(t *testing.T, b bucket.Versioned) {
	Put(t, b, "empty/a", "")
	kit.Must(t, b.Delete(t.Context(), "empty/a"))
	_, ids := Contents(t, b, "empty/")
	kit.Must(t, b.MakeCurrent(t.Context(), "empty/a", ids[""]))
	if text := Read(t, b, "empty/a"); text != "" {
		t.Errorf("got %q", text)
	}
}
