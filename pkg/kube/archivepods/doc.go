// Package archivepods runs an archiver on every control-plane node, as a DaemonSet. It creates the objects,
// and installs and removes them.
//
// The archivers do not need the API server. On the node, they have access to etcd, to the certificate that
// kubeadm creates for etcd's health check, and to their spool.
//
// For an etcd in a StatefulSet, a Deployment in its namespace runs one archiver.
//
// job*.go runs archive prune and archive copy regularly, as CronJobs next to the archivers. It creates
// the objects, installs and removes them, and reports their state.
package archivepods
