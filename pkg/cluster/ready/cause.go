package ready

import (
	"strconv"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// summaries describes the answer No of each preparation that a disaster needs. A summary must be true for all details.
var summaries = map[string]string{
	apiServer:   "the control plane is unhealthy",
	ssh:         "ssh access is missing",
	workPods:    "a PVC is not accessible",
	members:     "etcd is unhealthy",
	backup:      "the backup cannot be read",
	origin:      "the backup does not match this cluster",
	recent:      "the backup is not up to date",
	checks:      "the preflight checks fail",
	downgrading: "the backup cannot be used for a downgrade",
	elsewhere:   "the backup is stored on a node",
	authorities: "the PKI backup is missing, outdated or unreadable",
	secrets:     "encrypted objects cannot be decrypted",
	rebuild:     "rebuild cannot use the backup",
	secondCopy:  "there is no reliable second copy",
}

// Cause returns in a few words why the answer for a disaster is No or Unknown.
func (r *Report) Cause(d Disaster) string {
	var causes []string
	if d.Answer == Unknown {
		for _, name := range d.Because {
			causes = append(causes, strconv.Quote(name))
		}
		return "could not check " + notation.List(causes)
	}

	for _, name := range d.Because {
		if name == backup && r.Backup == "" {
			causes = append(causes, "no backup is known")
		} else {
			causes = append(causes, summaries[name])
		}
	}
	return strings.Join(causes, "; ")
}
