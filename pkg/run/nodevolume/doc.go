// Package nodevolume replaces the data of a StatefulSet's member on its claim. It runs in a work pod.
//
//	DATA/member                     what etcd uses; during a run, a file that keeps etcd from starting
//	CLAIM/.etcd-restore/RUN/
//	  new/member, new-wal           the new data, until it is put in place
//	  old/member, old-wal           the old data, with the files of Bitnami's scripts
//	  found-N                       data that another program has put in place of that file
//	  staged.json, plan.json        the plan; the second name once the data is in place
//
// The workstation keeps the journal. Each function determines from the files what is left to do, so it can be
// repeated after an interruption (I8).
//
// This package is for the plugins of this module. Its functions take an internal type, so other modules cannot use them.
package nodevolume

import "errors"

// ErrVolume is returned if the files on a claim are not those that a run has left.
var ErrVolume = errors.New("the volume is not in the expected state")
