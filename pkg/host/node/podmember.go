package node

import "errors"

// Variables of a work pod. Lists of directories are separated by colons.
const (
	VarPod      = "ETCD_RESTORE_POD"       // name of etcd's pod
	VarArgument = "ETCD_RESTORE_ARGUMENT_" // followed by a number from 0: an argument of etcd
	VarClaims   = "ETCD_RESTORE_CLAIMS"    // where claims are mounted that only this pod uses
	VarMounts   = "ETCD_RESTORE_MOUNTS"    // where all other volumes are mounted
	VarSecrets  = "ETCD_RESTORE_SECRETS"   // those of the other volumes that contain Secrets
	VarWorkDir  = "ETCD_RESTORE_WORK_DIR"  // working directory of etcd; not set if the image determines it
	VarScripts  = "ETCD_RESTORE_SCRIPTS"   // set if Bitnami's scripts start etcd
	VarCommand  = "ETCD_RESTORE_COMMAND"   // set if the arguments are a command that is not etcd, such as a shell
	VarAddress  = "ETCD_RESTORE_ADDRESS"   // the address of etcd's pod, or else its name in DNS
)

// ClientDir is where a work pod mounts the Secret of --client-secret.
const ClientDir = "/var/lib/etcd-restore-client"

// AnyAddress replaces the address of etcd's pod, which changes at each start.
const AnyAddress = "0.0.0.0"

// ErrPodSettings is returned if the settings of etcd cannot be determined, or cannot be used.
var ErrPodSettings = errors.New("unsupported etcd settings")
