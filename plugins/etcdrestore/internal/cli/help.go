package cli

// FixPathsLong is the help text of fix-paths and node fix-paths.
const FixPathsLong = `A restore or rejoin moves the old data aside, and leaves a barrier at its path:
a file that keeps etcd from starting there. This command fixes three problems
that status reports:

- A tool has rewritten the etcd manifest with a path that has a barrier. The
  command sets the current data directory, and restarts the kubelet if etcd does
  not start. Set that directory in the tool, too, or it will stop etcd again.
- An earlier path has no barrier. The command adds one, and moves the old data
  to PATH-old-ID.
- An earlier path still has another program's files, which a backup job may keep
  copying. The command moves them to PATH-files-ID. Give the job the new path.

Without --yes nothing is changed. No data is removed.`

// FixPathsWait is printed before the changes are made.
const FixPathsWait = "if a manifest has to change, the kubelet can take three minutes to start etcd"

// CheckCodes is the section about exit codes in the help of check and node check.
const CheckCodes = `The exit code is 0 if all checks pass, 4 if one fails, and 1 if none fails but
one could not be run.`

// DowngradeUsage is the help text of the flag --downgrade.
const DowngradeUsage = "also downgrade the control plane to the snapshot's Kubernetes version, and pull missing images"
