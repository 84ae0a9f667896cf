package topology

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// findManifest returns the advice that restores the manifest of etcd, or reduces several manifests to one.
func (n *Node) findManifest() (a advice) {
	if n.Report.doubled() {
		return byHand(n.Name, commands(n.Report.clearStray()...)...)
	}
	a.On(decision.FindManifest, n.Name)
	return a
}

// createManifests returns the last resort for stopped members whose manifest is missing, if kubeadm can write a new one.
func createManifests(stopped []*Node) (a advice) {
	for _, n := range stopped {
		if _, possible := n.Report.newManifest(); possible && n.Report.whyStopped() == manifestUnusable {
			a.Note("only if " + n.Name + " has no copy of etcd.yaml; the new one has the image and the flags of its last pod, but no other edits")
			a.On(decision.CreateManifest, n.Name)
			a.Then(decision.Status)
		}
	}
	return a
}

// newManifest returns the settings for a new manifest of etcd. possible is false unless the data and the certificates show
// that kubeadm's manifest fits the member.
func (r *Report) newManifest() (m nodesetup.Manifest, possible bool) {
	d := &r.Data
	missing := r.Manifests.Error == "" && len(r.Manifests.Stray) == 0
	usualPlaces := r.Manifests.Path == nodesetup.DefaultManifests && d.WALPath == ""
	ownCertificate := slices.ContainsFunc(r.Certificates, func(c Certificate) bool {
		return c.Name == peerCertificate && c.State == "good" && !r.foreign(c)
	})
	current := !d.Guessed && (r.Restored == nil || r.Restored.DataDir == d.Path)
	if !missing || !usualPlaces || !ownCertificate || !current {
		return m, false
	}

	at := slices.IndexFunc(d.Members, func(m Member) bool { return m.ID == d.MemberID })
	if at < 0 || len(d.Members[at].PeerURLs) != 1 {
		return m, false
	}

	last := r.failure()
	if last.ConfiguredImage == nil { // another version could upgrade the data
		return m, false
	}

	member := d.Members[at]
	m = nodesetup.Manifest{Member: member.Name, Address: hostOf(member.PeerURLs[0]), DataDir: d.Path, Image: *last.ConfiguredImage, Flags: last.ConfiguredFlags}
	return m, m.PeerURL() == member.PeerURLs[0] && r.Setup.CanCreate(m)
}
