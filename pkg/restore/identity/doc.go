// Package identity decides which cluster a restore creates, and whether the old cluster still runs (invariants I4 to I6).
//
// etcd accepts every peer with its own cluster ID, and never compares their data. That ID comes from the peer URLs and a
// token. A command that plans all members at once calls [New], whose token is random. A command that takes the token from
// the user calls [Request.Decide], because a playbook gives the same token on each host, and again in the next outage.
//
// [Probe] finds old members that still run. [Records] are the earlier restores of this machine.
package identity
