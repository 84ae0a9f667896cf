package bucket_test

import (
	"context"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/test/azuretest"
	"github.com/etcd-restore/etcd-restore/test/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/kit"
)

// contents returns the content of each version of the objects in a folder, or why it has none.
func contents(t *testing.T, b bucket.Versioned, folder string) (all []string, ids map[string]string) {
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
			object, err := b.GetVersion(t.Context(), v.Name, v.ID)
			kit.Must(t, err)
			content, err := io.ReadAll(object)
			kit.Must(t, err, object.Close())
			if text = string(content); v.Size != int64(len(content)) {
				t.Errorf("%+v contains %q", v, text)
			}
		}
		all, ids[text] = append(all, text), v.ID
	}
	return all, ids
}

// TestVersions checks what archives rely on, with every kind of store that keeps versions.
func TestVersions(t *testing.T) {
	t.Parallel()
	azure := func(settings azuretest.Settings) func(*testing.T) bucket.Bucket {
		return func(t *testing.T) bucket.Bucket {
			return open(t, "azure://backups/prod", bucket.S3Options{Getenv: azuretest.Start(t, settings).Getenv})
		}
	}
	for name, start := range map[string]func(*testing.T) bucket.Bucket{
		"S3": func(t *testing.T) bucket.Bucket {
			server := etcdtest.StartS3(t)
			client, err := minio.New(strings.TrimPrefix(server.URL, "http://"), &minio.Options{Creds: credentials.NewEnvAWS(), Region: "us-east-1"})
			kit.Must(t, err, client.MakeBucket(t.Context(), "backups", minio.MakeBucketOptions{}), client.EnableVersioning(t.Context(), "backups"))
			return open(t, "s3://backups/prod", bucket.S3Options{Endpoint: server.URL, Region: "us-east-1"})
		},
		"Azure":                  azure(azuretest.Settings{Versioning: true, SoftDays: 7}),
		"Azure with soft delete": azure(azuretest.Settings{SoftDays: 7}),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := start(t).(bucket.Versioned)
			for _, content := range []string{"first", "the second"} {
				put(t, b, "line/a", content)
				kit.Must(t, b.Delete(t.Context(), "line/a"))
			}
			if got, _ := contents(t, b, ""); !slices.Equal(got, []string{"line/"}) || list(t, b, "line/", "") != nil {
				t.Errorf("the folders are %q", got)
			}
			got, ids := contents(t, b, "line/")
			if strings.Contains(name, "soft") {
				if !slices.Equal(got, []string{"deletion", "soft-deleted", "soft-deleted"}) {
					t.Errorf("%q", got)
				}
				kit.Must(t, b.(interface {
					Undelete(ctx context.Context, name string) error
				}).Undelete(t.Context(), "line/a"))
				got, ids = contents(t, b, "line/")
			} else if got[0] != "deletion" {
				t.Errorf("%q", got)
			}
			if got = slices.DeleteFunc(got, func(text string) bool { return text == "deletion" }); !slices.Equal(got, []string{"the second", "first"}) {
				t.Errorf("%q", got)
			}
			kit.Must(t, b.MakeCurrent(t.Context(), "line/a", ids["first"]))
			if got, _ := contents(t, b, "line/"); read(t, b, "line/a") != "first" || got[0] != "first" || got[len(got)-1] != "first" {
				t.Errorf("after the first one was made current: %q", got)
			}
			kit.Must(t, b.Delete(t.Context(), "line/a"))
		})
	}
}

// TestSnapshotsOfAzurite uses the only kind of earlier versions that Azurite has.
func TestSnapshotsOfAzurite(t *testing.T) {
	t.Parallel()
	server := etcdtest.StartAzurite(t, "backups")
	b := open(t, "azure://backups/prod", bucket.S3Options{Getenv: server.Getenv}).(bucket.Versioned)
	key, err := container.NewSharedKeyCredential(etcdtest.AzureAccount, etcdtest.AzureKey)
	kit.Must(t, err)
	client, err := container.NewClientWithSharedKeyCredential(server.URL+"/backups", key, nil)
	kit.Must(t, err)
	for name, content := range map[string]string{"empty": "", "small": "first", "large": strings.Repeat("0123456789abcdef", 17<<20/16)} {
		put(t, b, name+"/a", content)
		other := client.NewBlockBlobClient("prod/" + name + "/a")
		_, err = other.CreateSnapshot(t.Context(), nil)
		kit.Must(t, err)
		_, err = other.UploadBuffer(t.Context(), []byte("gone"), nil)
		kit.Must(t, err)
		got, ids := contents(t, b, name+"/")
		if !slices.Equal(got, []string{"gone", content}) {
			t.Fatalf("%.20q", got)
		}
		kit.Must(t, b.MakeCurrent(t.Context(), name+"/a", ids[content]))
		if text := read(t, b, name+"/a"); text != content {
			t.Errorf("%.20q", text)
		}
		kit.Must(t, b.Delete(t.Context(), name+"/a"))
	}
}

// TestHierarchicalNamespace lists the soft-deleted objects of a storage account that has no versions.
func TestHierarchicalNamespace(t *testing.T) {
	t.Parallel()
	b := open(t, "azure://backups/prod", bucket.S3Options{Getenv: azuretest.Start(t, azuretest.Settings{Hierarchical: true, SoftDays: 7}).Getenv})
	put(t, b, "a", "a")
	kit.Must(t, b.Delete(t.Context(), "a"))
	if got, _ := contents(t, b.(bucket.Versioned), ""); !slices.Equal(got, []string{"deletion", "soft-deleted"}) {
		t.Errorf("%q", got)
	}
}
