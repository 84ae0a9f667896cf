// Package archive reads and writes archives of etcd clusters in a [bucket.Bucket], and rebuilds the state at
// any moment as a snapshot. Package archiver decides what to write.
//
// An archive contains base snapshots ([Base]), and segments with the changes after them ([Changes]).
// docs/dev/archive-format.md describes these objects, and the HMACs by which missing, changed and forged ones are
// detected.
//
// A line, or timeline, is one history of a cluster: within it, a revision always has the same state. Data of
// two timelines is never combined. docs/dev/archiver.md explains when a new timeline begins.
//
// With a [Key], the archive is encrypted, and only that key can create the HMACs. Without one, they only
// detect accidental changes.
//
// Where to look:
//
//   - A lister lists timelines (catalog.go), and the folders that a task needs (listing.go, rivals.go).
//   - A finder chooses the base for a moment (find.go). A recaller reads the state (recall.go, rebuild.go).
//   - A planner applies a policy (prune_plan.go). [Archive.Prune] carries out its plan, and stores records (pruned.go).
//   - A copyPlan says what to compare (copy_plan.go). A copier carries it out (copy.go, copy_folder.go).
//   - survey.go, verify.go and holes.go find damage. versions.go and repair.go undo it.
//
// frames.go compresses with zstd in independent frames, which several processors can decompress in
// parallel.
//
// job.go identifies the installation of a job that prunes or copies an archive. The archive records the ID with
// the policy, and so distinguishes a job that a restore has brought back from a new one with the same policy.
//
// statefile.go names the temporary snapshot of an archived state. The name has the time of that state, because the
// content of an etcd without Kubernetes has none, and the file itself is always new.
package archive
