// Command servers builds the servers for the tests, if they are not in the cache, and prints their directories. With
// arguments, it only builds these versions of etcd. The modules in this directory pin the versions. It need not be run
// before the tests, because they build missing servers themselves.
package main

import (
	"context"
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
	dir, err = etcdtest.BuildAzurite(context.Background())
	if err != nil { // npm is optional
		fmt.Fprintf(os.Stderr, "warning: the tests with Azurite will be skipped, because it cannot be installed: %v\n", err)
		return
	}
	fmt.Printf("Azure: %s\n", dir)
}
