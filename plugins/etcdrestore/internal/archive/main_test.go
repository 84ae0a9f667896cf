package archive_test

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore"
)

// TestMain also runs the program itself, for tests that start it on a node.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-") {
		os.Exit(etcdrestore.Run(context.Background(), etcdrestore.Streams{In: os.Stdin, Out: os.Stdout, ErrOut: os.Stderr}, os.Args[1:]))
	}
	os.Exit(m.Run())
}
