package cluster

import (
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/shared"
)

// pkiStatus describes whether the archive has the files of archive keep-pki.
type pkiStatus struct {
	State string     `json:"state"`          // kept, missing, or outdated: the files on the nodes have changed
	Time  *time.Time `json:"time,omitempty"` // when they were last stored
}

const (
	pkiKept     = "kept"
	pkiMissing  = "missing"
	pkiOutdated = "outdated"
)

// pkiOf compares the files on the nodes with those in the archive, by their hashes. It returns nil if
// the archive is not encrypted, because it cannot contain these files then.
func pkiOf(plane *topology.ControlPlane) *pkiStatus {
	var s *pkiStatus
	var digest string
	var known []string // nodes whose files are compared
	complete := true   // all of them have reported their hash
	for _, n := range plane.Nodes {
		if n.Report == nil {
			complete = false
			continue
		}
		if mayArchive(n) { // keep-pki stores no files of hosts that only run etcd
			known, complete = append(known, n.Name), complete && n.Report.PKIDigest != ""
		}
		a := n.Report.Archiver
		if a == nil || !a.Encrypted {
			continue
		}
		if s == nil {
			s = &pkiStatus{State: pkiMissing}
		}
		if a.PKI != nil && (s.Time == nil || a.PKI.After(*s.Time)) {
			s.State, s.Time, digest = pkiKept, a.PKI, a.PKIDigest
		}
	}
	if digest != "" && complete && len(known) > 0 && digest != pkiDigest(plane, known) {
		s.State = pkiOutdated
	}
	return s
}

// todo returns a problem, or "".
func (s *pkiStatus) todo() string {
	switch {
	case s == nil || s.State == pkiKept:
		return ""
	case s.State == pkiMissing:
		return "the certificates and keys for new machines are not in the archive"
	}
	return "the certificates and keys for new machines have changed since they were stored"
}

func (a *archiveStatus) keptPKI(p *shared.Page) {
	switch todo := a.PKI.todo(); {
	case a.PKI == nil:
	case todo == "":
		p.Fact("new machines", "their certificates and keys were stored %s ago", shared.Ago(max(0, a.Time.Sub(*a.PKI.Time))))
	default:
		if onlyOnNodes(a.URL) {
			todo += ". This machine does not have the directory of the archive, so keep them in a file"
		}
		p.Fact("new machines", "%s:", todo)
		p.Command(a.program + " archive keep-pki " + keepPKIArguments(a.URL, a.Time.Local()) + a.way)
	}
}
