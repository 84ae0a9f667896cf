// Package agent is the node's end of a transport: it receives files, runs detached jobs, and removes what they leave.
//
// store*.go stores the files that workstations send to this node, named by their
// SHA-256:
//
//	/var/lib/etcd-restore/uploads/          only its owner has access
//	  HEX.db.part                           incomplete; locked during an upload
//	  HEX.db                                complete
//
// The received part of a file survives a broken connection, a crash and a power cut, and
// the next upload continues from there. Before a complete file gets its final name, its
// SHA-256 is checked. For that, a file from several uploads is read again.
//
// sweep*.go removes the files that transports have copied to this node.
//
// job*.go runs a command of this program that continues after the process that
// started it has ended.
//
// With systemd, the job is a transient unit, etcd-restore-NAME: a process of a login
// session may be killed with the session (KillUserProcesses). Without systemd, or if
// that cannot start it (SELinux may forbid programs below /var/lib), it is a process in
// a new session. Both run
//
//	PROGRAM left FOLDER NAME ARGS...
//
// which calls EnterJob. That locks FOLDER/NAME.lock for as long as the process lives,
// writes its output to FOLDER/NAME.log, and reports that it has started, as a systemd
// unit of Type=notify does.
//
// staticpod*.go runs a job on a node as a static pod, and installs the program there.
// It is the node's side of package pod.
//
// The kubelet runs a static pod without an API server, restarts it after a crash or a
// power cut, and keeps its containers running when it is restarted itself. Its manifest
// is the only file that etcd-restore ever adds to the kubelet's directory (I9). The job
// removes it at its end. A job that is restarted must continue where it was interrupted.
package agent
