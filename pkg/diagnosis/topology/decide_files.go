package topology

import (
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// withRepair returns a problem with the fix of recover in place of its steps, if the reports of all nodes permit them.
func (c *ControlPlane) withRepair(n *Node, p problem) problem {
	switch {
	case p.dated && (c.canRenew(n) || len(n.Report.lostCertificates()) > 0): // see repairFiles
		p.steps = byRecover()
	case p.publish && c.publishes(n):
		p.steps = []step{do(decision.PublishDataDir{})}
	}
	return p
}

// repairFiles puts the repairs first that the facts of a node determine, whichever symptom the decision is about. The steps
// after them remain for the case that a node refuses. It adds none while members have different data, because a member that
// starts can lose the only copy of some writes.
func (c *ControlPlane) repairFiles(d decision.Decision) decision.Decision {
	stopsEtcd := func(s step) bool { return s.Do.Traits().Etcd == decision.StopsEtcd }
	comesFirst := d.Procedure() != nil || d.Has(stopsEtcd, decision.Is[decision.SetDataDir], decision.Is[decision.ChangeAddress], decision.Is[decision.RenewCertificates])
	isBroken := d.State == StateDown || d.State == StateDegraded
	if comesFirst || d.Divergent || !isBroken {
		return d
	}

	var a advice
	var causes []string
	if c.quorate() {
		a = c.renewals()
	}
	for _, n := range c.reporting(func(*Report) bool { return true }) {
		if c.IsOutsider(n) || n.State == NotMounted || d.HasOn(n.Name, decision.Is[decision.SetFlag]) {
			continue
		}
		if old := n.Report.old(); len(old) > 0 && a.HasOn(n.Name, decision.Is[decision.RenewCertificates]) {
			causes = append(causes, "On "+n.Name+", "+n.Report.expiredClause(old)+".")
		}
		created := n.createCertificates()
		causes = append(causes, created.Reasons...)
		a.Append(withoutReasons(created))
		if !d.HasOn(n.Name, decision.Is[decision.RestoreManifest]) {
			a.Append(n.rewriteMalformed())
		}
		a.Append(n.revertEdits())
	}
	if len(a.Steps) == 0 {
		return d
	}

	d.Steps = append(a.Steps, d.Steps...)
	d.Reasons = slices.Concat(causes, d.Reasons, a.Reasons)
	return d
}

// createCertificates returns the advice for the lost certificates of a node.
func (n *Node) createCertificates() (a advice) {
	var lost []string
	for _, k := range n.Report.lostCertificates() {
		a.On(decision.CreateCertificate{Name: k.Name}, n.Name)
		lost = append(lost, k.Name)
	}
	if len(lost) == 0 {
		return a
	}

	if !n.Report.Bare() {
		a.On(decision.RestartKubelet{}, n.Name) // it reads its own certificate, and ends the back-off of the pods
	}
	a.Sayf("On %s, %s missing or damaged: %s.", n.Name, english.PluralWord(len(lost), "a certificate is", "certificates are"), notation.List(lost))
	return a
}

// rewriteMalformed returns the advice for the manifests of the API server and the controllers that cannot be parsed.
func (n *Node) rewriteMalformed() (a advice) {
	for _, name := range nodesetup.ClientComponents() {
		k := n.Report.component(name)
		if n.Report.isMalformed(name) && k.File == "" && k.Unit == "" {
			a.On(decision.RestoreManifest{Component: name}, n.Name)
		}
	}
	return a
}

// revertEdits returns the advice for the manifests of a node that fail since an edit.
func (n *Node) revertEdits() (a advice) {
	for _, name := range n.Report.Repairs.Edited {
		if name != nodesetup.EtcdComponent || n.Report.CheckStart() == nil {
			a.On(decision.RevertManifest{Component: name}, n.Name)
			a.Sayf("On %s, %s was last ready with another image or other flags than its manifest has.", n.Name, name)
		}
	}
	return a
}

// lostCertificates returns the certificates that are missing or do not match their keys, and that the node can create again.
func (r *Report) lostCertificates() []Certificate {
	return slices.DeleteFunc(slices.Clone(r.Certificates), func(k Certificate) bool { return k.State == "good" || k.Expires != nil || !r.canSign(k) })
}
