// Package keyundo writes deleted keys back into a running etcd. It is for keys of other programs than Kubernetes.
//
//  1. [Choose] searches a snapshot, an archive or etcd's own history for the deletions of the selected keys, and decides
//     which values to restore.
//  2. It copies them into a [State], which is a temporary file. A compaction or damage therefore ends the work before the
//     first write, and the memory does not depend on the values.
//  3. [NewPlan] compares the State with the cluster.
//  4. [Plan.Apply] writes each key on the condition that it is as the plan has found it, and reads the keys back.
//
// Nothing is deleted, and nothing is recorded: after an interruption, a new plan contains the remaining keys.
package keyundo
