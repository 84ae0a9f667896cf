// Package disk describes the file systems of a machine: their space, mounts, links and permissions.
//
// disk.go finds out how much of a disk a directory uses, and whether two file systems are on the same disk.
//
// mounts*.go finds file systems that are configured for directories of a node, but not mounted.
//
// A directory whose disk is not mounted looks like a directory whose files were deleted. To distinguish
// them, CheckMounts reads the configuration that mounts the disk: /etc/fstab, the mount units of systemd,
// and the properties of ZFS.
//
//	for _, m := range MissingMounts(ctx, "", "/var/lib/etcd") {
//		advice = append(advice, m.Path+" is not mounted: "+m.Command)
//	}
//
// table*.go reads the two tables of file systems: those to mount, see fstab(5), and those that are mounted,
// see proc_pid_mountinfo(5).
//
// paths.go compares and resolves the paths of this machine.
//
// symlinks.go follows symbolic links as a host would, for a program that sees the host's files below another root.
//
// nodeview.go reports how much of its node this process sees.
//
// In a helper pod or the pod of a job, the program usually changes its root directory to the node's, and then sees the same
// files as over ssh. If the cluster forbids that, the pod is confined: it only has the directories that it mounts.
//
// modes.go keeps a file as private on a new machine as it was on the old one. Its own mode is not enough for
// that, because a directory may have protected it.
package disk
