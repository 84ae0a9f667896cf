// Command servers builds the servers for the tests, if they are not in the cache, and prints their directories. With
// arguments, it only builds these versions of etcd. The modules in this directory pin the versions. It need not be run
// before the tests, because they build missing servers themselves.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
)

func main() {
	versions := []etcdtest.Version{etcdtest.V3516, etcdtest.V35, etcdtest.V36, etcdtest.V37}
	if len(os.Args) > 1 {
		versions = nil
		for _, arg := range os.Args[1:] {
			versions = append(versions, etcdtest.Version(arg))
		}
	}
	for _, v := range versions {
		dir, err := etcdtest.Build(context.Background(), v)
		if err != nil {
			fmt.Fprintf(os.Stderr, "build etcd %s: %v\n", v, err)
			os.Exit(1)
		}
		fmt.Printf("etcd %s: %s\n", v, dir)
	}
	if len(os.Args) > 1 {
		return
	}
	dir, err := etcdtest.BuildS3(context.Background())
	if err != nil {
		fmt.Fprintf(os.Stderr, "build the S3 server: %v\n", err)
		os.Exit(1)
	}
	fmt.Printf("S3: %s\n", dir)
	switch dir, err = etcdtest.BuildAzurite(context.Background()); {
	case errors.Is(err, etcdtest.ErrNoNode):
		fmt.Println("Azure: tests are skipped, because npm is not installed")
	case err != nil:
		fmt.Fprintf(os.Stderr, "install Azurite: %v\n", err)
		os.Exit(1)
	default:
		fmt.Printf("Azure: %s\n", dir)
	}
}
