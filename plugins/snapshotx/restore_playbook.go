package snapshotx

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/restore/identity"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
)

// tokenDigits is the number of digits of the snapshot's SHA-256 in a suggested token.
const tokenDigits = 16

// playbookAdvice returns the first lines of the hint for identity.ErrSplit: the flags with which the same command line gives the
// same cluster on every host. They only depend on the snapshot, so every host prints the same ones.
//
// It returns "" if such flags are not enough: if a fixed bump may be too low, or if the point in time moves.
func (o *RestoreOptions) playbookAdvice(cfg restore.Config, refusal *identity.Refusal) string {
	mayBeTooLow := chooses(o.BumpRevision.bump().Mode) || len(cfg.Seen) > 0 || refusal.Earlier
	if !errors.Is(refusal, identity.ErrSplit) || mayBeTooLow || o.source() == identity.MovingArchive {
		return ""
	}

	plan := refusal.Plan
	var flags, conditions []string
	if o.Token == "" {
		flags = append(flags, fmt.Sprintf("--initial-cluster-token=restored-%.*s", tokenDigits, plan.Snapshot.SHA256))
		conditions = append(conditions, "Use another token if a cluster has already run with this one.")
	}
	if cfg.Bump.Mode == restore.BumpByData && plan.Snapshot.Kubernetes {
		flags = append(flags, fmt.Sprintf("--bump-revision=%d --mark-compacted", revision.Margin))
		conditions = append(conditions, "Use a larger bump if the old revision has risen that much since the snapshot, as it does in a restore.")
	}

	first := "in a playbook, add the same flags on every host: " + strings.Join(flags, " ")
	return strings.Join(slices.Concat([]string{first}, conditions, []string{"Or "}), "\n")
}
