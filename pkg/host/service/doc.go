// Package service finds the programs of a control plane that run on this machine: their processes, systemd units and logs.
//
// process*.go finds running control-plane programs on this machine. The process shows with which
// arguments and environment a program was started. Its manifest or unit may not contain them, or may have
// changed since.
//
// systemd*.go starts and stops a service of this node, and can block it from starting, even after a
// reboot. It blocks a service with a drop-in, so it changes no file of the user.
//
// unit*.go finds the systemd services that run the control plane of a node, and determines the flags and
// environment of their programs. It reads units, drop-ins, environment files and etcd's configuration file in the
// same way as systemd and etcd.
//
// It returns the result as a static pod with the same flags and environment, in which all files of the node are
// mounted. So callers that read manifests can read services, too.
//
// log*.go finds the errors in a log that explain why a program has ended, or does not work.
package service
