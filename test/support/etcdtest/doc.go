// Package etcdtest runs real etcd servers of all supported minor versions as child processes on loopback.
//
// A [Cluster] is first described and then started:
//
//	c := etcdtest.New(t, etcdtest.Config{Version: etcdtest.V37, Size: 3})
//	c.Start(t)
//
// New already chooses the names, URLs and directories. So a test can restore a snapshot into the directories with which
// Start then starts the members:
//
//	restore(snapshot, "--initial-cluster", c.InitialCluster(), "--data-dir", c.Members[0].DataDir, …)
//	c.Start(t)
//
// If no member has data at the first start, the cluster is old, like those of users: its history is compacted, its
// databases have free pages, and the first segment of each log is purged. It is at [AgedRevision], and has no keys. A
// real etcd writes this data once for each version, and each cluster gets a copy with its own members and IDs. A test
// about a new cluster sets [Config.Fresh]. Members that join later, or that lose their data, start empty.
//
// All processes end with the test. If the test process is killed, the kernel kills them. If a test fails, their logs are
// printed.
//
// [S3] is a real S3 server, for archives.
//
// etcd 3.5 to 3.7 are built once from etcd's modules, whose versions are pinned in test/support/servers, into a cache outside the
// repository. etcd 3.4 cannot be built as a module. Tests use Debian's package, if it is installed.
package etcdtest
