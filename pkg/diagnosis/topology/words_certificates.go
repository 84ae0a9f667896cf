package topology

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// This file has the steps for certificates that recover does not renew, see canRenew.

// renew returns the advice that renews the certificates of these nodes, and all others that recover can renew.
func (c *ControlPlane) renew(nodes []*Node) advice {
	a := c.renewals()
	for _, n := range slices.DeleteFunc(slices.Clone(nodes), c.canRenew) {
		for _, s := range n.Report.renewal() {
			switch {
			case decision.Is[decision.Status](s):
			case decision.Is[decision.Task](s) && caExpired(n.Report.old()): // all nodes have the same CA
				a.AppendNew(taking(s))
			default:
				a.Append(forNode(n.Name, s))
			}
		}
	}
	a.Add(lookAgain())
	return a
}

// renewal returns the steps that renew the expired certificates and restart the programs that use them.
func (r *Report) renewal() []step { return r.renewalOf(r.old()) }

// renewalOf is like renewal for any certificates.
func (r *Report) renewalOf(old []Certificate) []step {
	steps := r.renewals(old)
	switch {
	case r.hasRenewable() && r.Repairs.ClockSynchronized:
		return byRecover()
	case caExpired(old):
		return steps
	case len(old) == 1 && old[0].ofKubelet():
		return append(steps, commands(restartKubelet)...)
	}
	return append(steps, r.restart()...)
}

// renewals returns the steps that renew certificates. "kubeadm certs renew all" does not renew the certificate of the
// kubelet, those of other tools, and the API server's certificate for an etcd on other hosts.
func (r *Report) renewals(old []Certificate) (all []step) {
	var foreign []string
	var rest, single []Certificate
	for _, c := range old {
		switch {
		case r.foreign(c):
			foreign = append(foreign, c.File)
		case c.ofKubelet(), c.renewedElsewhere():
			single = append(single, c)
		default:
			rest = append(rest, c)
		}
	}

	switch {
	case caExpired(old) && (len(foreign) > 0 || !slices.ContainsFunc(old, Certificate.ofEtcd)): // only with its own etcd does kubeadm list all CAs
		return []step{task("replace the CA certificate and all certificates that it has signed, then"), lookAgain()}
	case caExpired(old):
		return r.renewOne(Certificate{})
	case slices.ContainsFunc(rest, Certificate.ofServer) && !r.hasKubeadmEtcd(), len(rest) > 1 && !r.hasKubeadmEtcd(): // they expire together
		all = r.renewOne(Certificate{Renew: r.renewWithoutEtcd(), RenewNote: rest[0].RenewNote})
	case len(rest) > 1:
		all = r.renewOne(Certificate{Renew: r.Setup.Kubeadm("certs renew all"), RenewNote: rest[0].RenewNote})
	case len(rest) == 1:
		all = r.renewOne(rest[0])
	}

	for _, c := range single {
		if c.renewedElsewhere() {
			steps := r.renewOne(c)
			if len(old) > 1 {
				steps = append(steps, task("then, on the control-plane node"))
			}
			all = append(steps, all...)
		} else {
			all = append(all, r.renewOne(c)...)
		}
	}

	if len(foreign) > 0 {
		all = append([]step{renewByHand(foreign...)}, all...)
	}
	return all
}

// hasKubeadmEtcd reports whether kubeadm has created the certificates of an etcd on this node.
func (r *Report) hasKubeadmEtcd() bool {
	return slices.ContainsFunc(r.Certificates, func(c Certificate) bool { return c.ofEtcd() && !r.foreign(c) })
}

// renewWithoutEtcd returns the command that renews the certificates of a node without etcd. If no API server answers,
// "kubeadm certs renew all" assumes a local etcd there, and fails at its missing files.
func (r *Report) renewWithoutEtcd() string {
	const names = "apiserver apiserver-kubelet-client front-proxy-client admin.conf super-admin.conf controller-manager.conf scheduler.conf"
	return "sh -ec " + hint.Path("for name in "+names+"; do "+r.Setup.Kubeadm("certs renew $name")+"; done")
}

// renewByHand returns the step for certificates that kubeadm does not manage.
func renewByHand(files ...string) step {
	return task(fmt.Sprintf("renew %s with the tool that created %s, then", notation.List(files), english.PluralWord(len(files), "it", "them")))
}

// renewedElsewhere reports whether it is the certificate of an API server for an etcd on other hosts.
func (c Certificate) renewedElsewhere() bool {
	return c.Name == "apiserver-etcd-client" && c.RenewReason == reason.RenewOnEtcdHost
}

// renewOne returns the steps that renew a certificate or show its state.
func (r *Report) renewOne(c Certificate) []step {
	if r.foreign(c) {
		return []step{renewByHand(c.File), lookAgain()}
	}
	command := cmp.Or(c.Renew, r.Setup.Kubeadm("certs check-expiration"))
	steps := commands(command)
	if c.RenewNote == "" {
		return steps
	}
	if c.renewedElsewhere() {
		steps[0].Do = decision.Elsewhere{Command: command}
	}
	return append([]step{task(c.RenewNote)}, steps...)
}
