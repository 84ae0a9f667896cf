package topology

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// outdated applies if members or API servers are down only because their certificates have expired. Otherwise, the
// decision would be about a lost quorum.
func (c *ControlPlane) outdated() *decision.Decision {
	var nodes []*Node
	for i := range c.Nodes {
		if n := &c.Nodes[i]; n.Report != nil && n.Member != nil && !n.Excluded && n.Report.distrusted() {
			nodes = append(nodes, n)
		}
	}
	if len(nodes) == 0 {
		return nil
	}

	a := c.renew(nodes)
	r := nodes[0].Report
	if old := r.old(); caExpired(old) {
		a.Sayf("The certificates on %s are no longer valid: %s.", list(nodes), r.expiredClause(old))
		a.Say(c.unlessDamaged(noRestoreNeeded))
	} else {
		which := old[0].Name + " on " + formatMinute(*old[0].Expires)
		if len(old) > 1 {
			which += fmt.Sprintf(", and %d more", len(old)-1)
		}
		a.Sayf("Certificates have expired on %s (%s).", list(nodes), which)
		a.Say(c.unlessDamaged(onlyRenew))
	}
	if !c.canRenew(nodes[0]) {
		a.Say(r.clockCaveat())
	}
	return a.In(c.downOrDegraded())
}

const onlyRenew = "The data is not affected, and no restore is needed: renew the certificates."

// expired applies if certificates have expired, which often happens one year after the installation.
func (j nodeJudge) expired() (Advice, bool) {
	if !j.distrusted() {
		return Advice{}, false
	}

	old := j.old()
	state := StateDown
	is := "etcd is"
	if j.Health.Serves {
		state = StateDegraded
		is = "etcd is serving, but the API server is"
	}
	remedy := onlyRenew
	if caExpired(old) {
		remedy = noRestoreNeeded
	}

	return advise(state, fmt.Sprintf("%s not trusted: %s. %s", is, j.expiredClause(old), j.unlessDamaged(remedy))+j.clockCaveat(), j.renewal()...)
}

func (r *Report) badCertificates() []problem {
	all := r.certificateProblems()
	for i := range all {
		all[i].dated = true
	}
	return all
}

func (r *Report) certificateProblems() (all []problem) {
	old := r.old()
	switch {
	case len(r.premature()) > 0:
		return []problem{r.prematureProblem()}
	case caExpired(old):
		return []problem{{message: "certificates are no longer valid: " + r.expiredClause(old), steps: r.renewals(old), sentence: true}}
	case slices.ContainsFunc(old, Certificate.ofServer) && !r.Role.HasEtcd(): // no client trusts the API server
		return []problem{{message: r.expiredClause(old), steps: r.renewal(), sentence: true}}
	case len(old) > 1:
		steps := r.renewals(old)
		if decision.Is[decision.Task](steps[len(steps)-1]) {
			steps = append(steps, lookAgain())
		}
		return []problem{{message: r.expiredClause(old), steps: steps, sentence: true}}
	}

	for _, k := range r.Certificates {
		unreadableByRoot := k.State == "unreadable" && r.Root
		if k.State == "bad" || unreadableByRoot {
			all = append(all, problem{message: k.Error, steps: r.renewOne(k), sentence: true})
		}
	}
	return all
}

// canRenew reports whether recover renews certificates of a node: it can sign one of those that are not valid, and a second
// clock agrees with the node's. New certificates would otherwise only be valid as long as that clock is wrong.
func (c *ControlPlane) canRenew(n *Node) bool {
	r := n.Report
	if !r.hasRenewable() || c.clockDiffers(r) || c.IsOutsider(n) || n.State == NotMounted {
		return false
	}

	agrees := func(host string, now time.Time) bool {
		return host != "" && host != r.Hostname && now.Sub(r.Time).Abs() <= clockTolerance
	}
	others := c.reporting(func(other *Report) bool { return agrees(other.Hostname, other.Time) })
	return r.Repairs.ClockSynchronized || agrees(c.hostname, c.Time) || len(others) > 0
}

// hasRenewable reports whether the node can sign one of the certificates that have expired, or are not valid yet.
func (r *Report) hasRenewable() bool {
	return slices.ContainsFunc(slices.Concat(r.old(), r.premature()), r.canSign)
}

func (r *Report) canSign(c Certificate) bool { return slices.Contains(r.Repairs.Signable, c.Name) }

// renewals returns the advice with which recover renews certificates. All renewals precede the restarts, because no API server
// starts before a quorum has new certificates.
func (c *ControlPlane) renewals() (a advice) {
	nodes := slices.DeleteFunc(c.reporting((*Report).hasRenewable), func(n *Node) bool { return !c.canRenew(n) })
	a.On(decision.RenewCertificates{}, names(nodes)...)
	if i := slices.IndexFunc(nodes, func(n *Node) bool { return slices.Contains(n.Report.Repairs.Due, "admin.conf") }); i >= 0 {
		a.Steps[i].Afterwards = "on other machines, replace the copies of " + nodesetup.AdminConfig + " by the new one from " + nodes[i].Name
	}

	for _, n := range nodes {
		a.Append(n.rereadCertificates())
	}
	return a
}

// rereadCertificates returns the restarts after a renewal. The kubelet comes first, because it has to start the pods. etcd reads
// its certificates for each connection. An API server would not come back while one of its certificates stays expired.
func (n *Node) rereadCertificates() (a advice) {
	r := n.Report
	if !r.Bare() {
		a.On(decision.RestartKubelet{}, n.Name)
	}

	staysExpired := func(c Certificate) bool { return strings.HasPrefix(c.Name, "apiserver") && !r.canSign(c) }
	for _, name := range nodesetup.ClientComponents() {
		keepsRunning := name == nodesetup.APIServerComponent && slices.ContainsFunc(r.old(), staysExpired)
		if k := r.component(name); (k.File != "" || k.Unit != "") && !keepsRunning && r.renewalConcerns(name) {
			a.On(decision.Restart{Component: name}, n.Name)
		}
	}
	return a
}

// renewalConcerns reports whether a renewal includes a certificate on which the API server or a controller depends.
func (r *Report) renewalConcerns(component string) bool {
	if component != nodesetup.APIServerComponent {
		return slices.Contains(r.Repairs.Due, strings.TrimPrefix(component, "kube-")+".conf")
	}
	return slices.ContainsFunc(r.Repairs.Due, func(name string) bool {
		return name != nodesetup.KubeletClientName && !strings.HasSuffix(name, ".conf")
	})
}

// unrestarted returns the problems of controllers that still use the certificate from before a renewal.
func (r *Report) unrestarted() (all []problem) {
	for _, name := range r.Repairs.Unrestarted {
		message := "the API server refuses " + name + ", which has not been restarted since its kubeconfig changed"
		all = append(all, fixedBy(message, do(decision.Restart{Component: name})))
	}
	return all
}

// old returns the certificates that have expired.
func (r *Report) old() (old []Certificate) {
	for _, c := range r.Certificates {
		expired := c.Expires != nil && r.Time.After(*c.Expires)
		if expired || c.AuthorityExpired {
			old = append(old, c)
		}
	}
	return old
}

// distrusted reports whether expired certificates are the reason why the control plane is down.
func (r *Report) distrusted() bool {
	switch {
	case len(r.old()) == 0:
		return false
	case r.Health.Serves && (r.mayRun("kube-apiserver") || !r.Role.HasAPIServer()): // it still works
		return false
	case !r.Role.HasEtcd(): // data on this node is not in use
		return r.Health.Serves
	case !r.Health.Serves && !slices.ContainsFunc(r.old(), Certificate.concernsEtcd): // etcd has another problem
		return false
	}
	return r.Health.Serves || r.Data.InUse || r.Data.ConsistentIndex > 0 // else the lost data is the more important problem
}

func (r *Report) expiredClause(old []Certificate) string {
	if caExpired(old) && slices.ContainsFunc(old, r.foreign) {
		return "the CA that signed them has expired. Create a new CA with the tool that created it"
	}
	if caExpired(old) {
		return "the CA that signed them has expired, and kubeadm would sign new ones with it again. Rotate the CA manually: https://kubernetes.io/docs/tasks/tls/manual-rotation-of-ca-certificates/"
	}
	return fmt.Sprintf("%d %s expired, %s on %s", len(old), english.PluralWord(len(old), "certificate has", "certificates have"),
		old[0].Name, formatMinute(*old[0].Expires))
}

// caExpired reports whether the CA certificate of one of the certificates has expired.
func caExpired(old []Certificate) bool {
	return slices.ContainsFunc(old, func(c Certificate) bool { return c.AuthorityExpired })
}

func (c Certificate) ofKubelet() bool { return c.Name == "kubelet-client" }

func (c Certificate) ofServer() bool { return c.Name == "apiserver" }

func (c Certificate) ofEtcd() bool { return strings.HasPrefix(c.Name, "etcd-") }

// concernsEtcd reports whether etcd cannot be started or asked without the certificate.
func (c Certificate) concernsEtcd() bool { return strings.Contains(c.Name, "etcd-") || c.ofKubelet() }

// foreign reports whether another tool than kubeadm has created the certificate, as kubespray does for etcd.
func (r *Report) foreign(c Certificate) bool {
	if c.File == "" || c.Renew != "" || c.ofKubelet() {
		return false
	}
	if r.Setup == nil { // the pod of a StatefulSet
		return !strings.Contains(c.File, nodesetup.DefaultCertificates+"/")
	}
	return c.Foreign
}
