package disk

import (
	"path"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// InnerPath returns the path that an absolute path has inside its file system, or "" if that is not known. With a disk
// mounted at /mnt/disk, it returns /etcd for /mnt/disk/etcd, and also for a container's mount of that directory. Unlike the
// number of a device, it is the same after a reboot. The path need not exist.
func InnerPath(p string) (inner string) {
	const rootColumn, pointColumn = 3, 4
	lines, _ := readMountinfo(Mountinfo) // nil on other systems
	p = Locate("", p)

	innermost := ""
	for _, fields := range lines {
		if len(fields) <= pointColumn {
			continue
		}
		if point := unescape(fields[pointColumn]); notation.Inside(p, point) && len(point) >= len(innermost) { // a later mount hides an earlier one
			innermost = point
			inner = path.Join(unescape(fields[rootColumn]), strings.TrimPrefix(p, point))
		}
	}
	return inner
}
