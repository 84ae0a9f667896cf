package archivers

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// PKIStatus describes whether the archive has the files of archive keep-pki.
type PKIStatus struct {
	State string     `json:"state"`          // kept, missing, or outdated: the files on the nodes have changed
	Time  *time.Time `json:"time,omitempty"` // when they were last stored
}

// The states of the files.
const (
	PKIKept     = "kept"
	PKIMissing  = "missing"
	PKIOutdated = "outdated"
)

// pkiOf compares the files on the nodes with those in the archive, by their hashes. It returns nil if
// the archive is not encrypted, because it cannot contain these files then.
func pkiOf(plane *topology.ControlPlane) *PKIStatus {
	var s *PKIStatus
	var digest string
	var known []string // nodes whose files are compared
	complete := true   // all of them have reported their hash
	for _, n := range plane.Nodes {
		if n.Report == nil {
			complete = false
			continue
		}

		if MayRunOn(n) { // keep-pki stores no files of hosts that only run etcd
			known = append(known, n.Name)
			complete = complete && n.Report.PKIDigest != ""
		}

		a := n.Report.Archiver
		if a == nil || !a.Encrypted {
			continue
		}
		if s == nil {
			s = &PKIStatus{State: PKIMissing}
		}
		if a.PKI != nil && (s.Time == nil || a.PKI.After(*s.Time)) {
			s.State = PKIKept
			s.Time = a.PKI
			digest = a.PKIDigest
		}
	}

	if digest != "" && complete && len(known) > 0 && !IsCurrentPKI(digest, plane, known) {
		s.State = PKIOutdated
	}
	return s
}

// PKIDigest returns a hash that identifies the files of some nodes. Nodes with the same files count
// once, so an additional node with these files does not change the hash.
func PKIDigest(plane *topology.ControlPlane, nodes []string) string {
	digests := map[string]bool{}
	for _, n := range plane.Nodes {
		if n.Report != nil && slices.Contains(nodes, n.Name) {
			digests[n.Report.PKIDigest] = true
		}
	}
	sum := sha256.Sum256([]byte(strings.Join(slices.Sorted(maps.Keys(digests)), " ")))
	return hex.EncodeToString(sum[:16])
}

// IsCurrentPKI reports whether the stored files with a digest match the files of some nodes. The files of one node are enough
// if they have the same content on all nodes.
func IsCurrentPKI(digest string, plane *topology.ControlPlane, nodes []string) bool {
	if digest == PKIDigest(plane, nodes) {
		return true
	}
	contents := map[string]bool{}
	ofOneNode := false
	for _, n := range plane.Nodes {
		if n.Report != nil && slices.Contains(nodes, n.Name) {
			contents[n.Report.PKIContent] = true
			ofOneNode = ofOneNode || digest == PKIDigest(plane, []string{n.Name})
		}
	}
	return ofOneNode && len(contents) == 1 && !contents[""]
}
