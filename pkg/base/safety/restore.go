package safety

import (
	"errors"
	"fmt"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// The refusals of a snapshot. pkg/run/preflight describes them.
var (
	ErrQuota   = errors.New("the snapshot is too large for etcd's quota")
	ErrVersion = errors.New("unsuitable etcd version")
)

// The space that a new member needs besides its database, in bytes. etcd allocates two segments of its log in advance,
// and a restored database grows from the first write on.
const (
	LogSpace    = 128 << 20
	GrowthSpace = 128 << 20
)

// FitsQuota compares the size of a snapshot with the limit at which etcd refuses writes. A larger database would start,
// raise an alarm, and refuse the first write. The parameter settings names the place of etcd's flags. Above 80 % of
// the limit, FitsQuota returns a warning, and an error if the database has no room for its start.
func FitsQuota(size, limit int64, settings string) (warning, err error) {
	exceeds := func(when string) error {
		return hint.New(fmt.Errorf("%w%s: it has %d bytes, --quota-backend-bytes allows %d", ErrQuota, when, size, limit),
			"raise --quota-backend-bytes in %s, for example to %d, or defragment etcd before the next snapshot", settings, max(2*size, 8<<30))
	}
	switch {
	case limit <= 0, size <= limit/5*4:
		return nil, nil
	case size < limit-startRoom(limit):
		return exceeds(" soon"), nil
	case size < limit:
		return nil, exceeds(" once etcd starts")
	}
	return nil, exceeds("")
}

// startRoom returns by how many bytes a restored database may grow before etcd serves. The restore and the first compaction copy
// each page that they change. If that fills the quota, the restore waits for etcd until it is rolled back.
func startRoom(limit int64) int64 { return min(limit/6, 8<<20) }

// KeepsRevision refuses an etcd whose revision can decrease after a crash during a compaction (etcd-io/etcd#17780).
// Marking old revisions as compacted starts such a compaction. All versions from 3.6 on are safe.
func KeepsRevision(v *semver.Version, settings string) error {
	patch := firstSafePatch(v.Minor)
	if v.Patch >= patch {
		return nil
	}
	return hint.New(fmt.Errorf("%w: etcd %s can lose revisions if it crashes during a compaction, including the raised revision; 3.%d.%d cannot", ErrVersion, v, v.Minor, patch),
		"change the image in %s to 3.%d.%d or later first", settings, v.Minor, patch)
}

// firstSafePatch returns the first patch version of a minor version of etcd 3 that KeepsRevision accepts.
func firstSafePatch(minor int64) int64 { return map[int64]int64{4: 32, 5: 14}[minor] }

// MinorKeepsRevision is KeepsRevision if only the minor version of etcd is known, such as "3.5".
func MinorKeepsRevision(minor, settings string) error {
	first, err := semver.NewVersion(minor + ".0")
	if err == nil && firstSafePatch(first.Minor) == 0 {
		return nil
	}
	return hint.New(fmt.Errorf("%w: no member answers, and the image does not show whether etcd is at least 3.4.32 or 3.5.14. Older versions can lose the raised revision in a crash", ErrVersion),
		"put the version into the tag of the image in %s. If you know that it is recent enough, ignore this check", settings)
}

// HookEndsRun reports whether the failure of a hook ends the restore. Once etcd stops, the restore continues.
func HookEndsRun(when string) bool {
	return when == "before-stage" || when == "after-stage" || when == "before-stop"
}

// NearlyFull is the part of the quota above which a warning appears.
const NearlyFull = 0.9
