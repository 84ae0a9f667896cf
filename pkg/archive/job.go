package archive

import "crypto/rand"

// JobID identifies an installation, together with its policy.
type JobID string

// JobVariable is the environment variable with the ID of a job. It is not a flag, because the image of an earlier release
// would refuse that.
const JobVariable = "ETCDCTL_ARCHIVE_JOB"

const (
	// ManifestJob is the ID in the output of a dry run, which must be the same each time.
	ManifestJob JobID = "manifest"
	// InheritedJob is the ID of a job whose policy an earlier release has installed, at an unknown time.
	InheritedJob JobID = "inherited"
)

// NewJobID returns a unique ID.
func NewJobID() JobID { return JobID(rand.Text()[:12]) }
