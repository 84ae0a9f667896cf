// Package setrestore contains the procedures for an etcd in a StatefulSet: restore, rejoin, and the old data of both.
//
// The workstation carries out the steps of a run, through work pods, and records them in a ConfigMap. A restore has these:
//
//	stage/data        write the new data on each claim, while etcd runs
//	stop/pods         scale to zero, and wait until the pods are gone
//	cutover/old-data  move the old data aside on each claim, and leave a barrier
//	cutover/commit    the commit point, if all claims have a barrier and new data above their old revision (I5, I7)
//	cutover/new-data  replace the barriers by the new data
//	start/pods        scale up
//	verify/ready      wait until all members serve the new cluster
//
// So old and new data are never in place at the same time, even if another program starts a pod (I6). If the pods remove
// their members when they stop, the old cluster cannot return. Then the commit point is stop/commit, before stop/pods.
package setrestore
