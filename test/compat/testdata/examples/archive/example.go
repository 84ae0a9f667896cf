package archive_test

import (
	"context"
	"fmt"
	"os"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// Rebuild an earlier state of a cluster as a snapshot, from an encrypted archive.
func Example() {
	ctx := context.Background()
	store, err := bucket.Open(ctx, "testdata/v2/archive", bucket.S3Options{}) // or s3://BUCKET/PREFIX
	if err != nil {
		panic(err)
	}

	keyFile, err := os.Open("testdata/v2/archive-read.key")
	if err != nil {
		panic(err)
	}
	defer keyFile.Close()
	key, err := archive.ParseKey(keyFile)
	if err != nil {
		panic(err)
	}

	out, err := os.CreateTemp("", "snapshot-*.db")
	if err != nil {
		panic(err)
	}
	defer os.Remove(out.Name())
	defer out.Close()

	// A Moment is a revision or a time. Its zero value selects the newest state.
	a := &archive.Archive{Bucket: store, Key: key}
	state, err := a.Rebuild(ctx, archive.Moment{Revision: 10}, out, nil) // no progress reports
	if err != nil {
		panic(err)
	}
	fmt.Println("the snapshot is at revision", state.Revision)

	// Output:
	// the snapshot is at revision 10
}
