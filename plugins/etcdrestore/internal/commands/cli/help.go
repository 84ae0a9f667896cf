package cli

// FixPathsLong is the help text of fix-paths and node fix-paths.
const FixPathsLong = `Keep etcd at the directory that the last restore or rejoin has given it.

A run moves the old data aside, and leaves a barrier at its path, at which etcd
refuses to start. This command fixes three problems that status reports:

- A tool has written etcd's manifest again, with a path that has a barrier. The
  manifest gets the directory with the data. If the kubelet does not start etcd
  then, the command restarts the kubelet. Set that directory in the tool, too,
  or its next run stops etcd again.
- An earlier path has no barrier, because an older version has left it. The
  path gets one, and its old data moves to PATH-old-ID.
- An earlier path still has files of another program, which a backup job may
  copy again and again. They move to PATH-files-ID. Give the job the new path.

Without --yes nothing is changed. No data is removed.`

// FixPathsWait is printed before the changes are made.
const FixPathsWait = "if a manifest has to change, the kubelet can take three minutes to start etcd"

// CheckCodes is the section about exit codes in the help of check and node check.
const CheckCodes = `The exit code is 0 if all checks pass, 4 if one fails, and 1 if none fails but
one could not be run.

`

// DowngradeUsage is the help text of the flag --downgrade.
const DowngradeUsage = "also take the control plane back to the snapshot's version of Kubernetes; pulls its images if they are missing"
