// Package lab controls the kubeadm clusters of test/lab for tests: it creates a cluster, runs commands on
// its nodes, causes faults, and deletes the cluster.
//
//	l := lab.Up(t, lab.Options{})
//	node := l.Node(1)
//	node.Snapshot(t, "/root/snap.db")
//	result := node.Run(t, "kubectl-etcd_restore", "node", "restore", "/root/snap.db", "--yes")
//
// Up replaces a cluster that an earlier test has left, for example because it was killed. The cluster is
// deleted at the end of the test, unless E2E_KEEP=1 is set. If the test fails, the logs of the nodes are
// copied to a directory below E2E_LOGS (default: the system's directory for temporary files), whose path is
// printed. Each cluster has its own number: the first free one, beginning with LAB_NUMBER. ETCD has the
// same meaning as for test/lab/lab.
//
// The package needs root, Linux, and the programs in docs/dev/lab.md. All waits have a timeout, and wait for a
// condition instead of a fixed time.
package lab
