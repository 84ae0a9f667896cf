// Package jobid identifies the installation of a job that prunes or copies an archive. The archive records the ID with
// the policy, and so distinguishes a job that a restore has brought back from a new one with the same policy.
package jobid

import "crypto/rand"

// ID identifies an installation, together with its policy.
type ID string

// Variable is the environment variable with the ID of a job. It is not a flag, because the image of an earlier release
// would refuse that.
const Variable = "ETCDCTL_ARCHIVE_JOB"

const (
	// Manifest is the ID in the output of a dry run, which must be the same each time.
	Manifest ID = "manifest"
	// Inherited is the ID of a job whose policy an earlier release has installed, at an unknown time.
	Inherited ID = "inherited"
)

// New returns a unique ID.
func New() ID { return ID(rand.Text()[:12]) }
