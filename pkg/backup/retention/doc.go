// Package retention decides whether a policy may delete data of an archive or of a copy (A5).
//
// [Guard.Check] makes that decision for archive prune, archive copy, archive install, and their timers and CronJobs.
package retention
