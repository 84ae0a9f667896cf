package results

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NodeWords adds the report of a node to the page, for node status, and for status if the control plane
// has one node.
func NodeWords(p *output.Page, r *topology.Report) {
	n := nodePage{r}
	p.Section("NODE %s, %s", r.Hostname, r.Time.Format("2006-01-02 15:04:05 MST"))
	if len(n.Manifests.Components) > 0 {
		n.manifestWords(p)
	}
	if n.Role.HasEtcd() {
		n.etcdWords(p)
	} else {
		n.otherEtcdWords(p)
	}
	if !n.Bare() {
		n.kubeletWords(p)
	}
	if len(n.Certificates) > 0 {
		n.certificateWords(p)
	}
	n.strayWords(p)
}

type nodePage struct{ *topology.Report }

func (n nodePage) manifestWords(p *output.Page) {
	if slices.ContainsFunc(n.Manifests.Components, func(c topology.Component) bool { return !c.Runner().HasManifest() }) {
		p.Section("CONTROL PLANE")
	} else {
		p.Section("STATIC PODS in %s", n.Manifests.Path)
	}
	if n.Manifests.Error != "" {
		p.Fact("Manifests:", "%s", n.Manifests.Error)
	}
	for _, c := range n.Manifests.Components {
		name := fmt.Sprintf("  %-25s", c.Name)
		indent := strings.Repeat(" ", len(name))
		p.Fold(name, indent, n.containerWords(c.Container)+n.readyWords(c)+fileWords(c))
	}
}

// readyWords returns a note about an API server that is not known to be ready.
func (n nodePage) readyWords(c topology.Component) string {
	s := n.APIServer
	switch {
	case c.Name != "kube-apiserver" || s.ReadyError == "":
		return ""
	case s.Unready():
		return "; not ready"
	default:
		return "; its readiness is unknown: " + s.ReadyError
	}
}

// fileWords returns a note about a manifest that is missing or has an unusual name.
func fileWords(c topology.Component) string {
	switch {
	case c.Error != "":
		return "; " + c.Error
	case !c.Runner().HasManifest():
		return "; " + c.Runner().Name()
	case c.File != "" && c.File != c.Name+".yaml":
		return "; manifest " + c.File
	}
	return ""
}

// containerWords returns the state of a container and its duration.
func (n nodePage) containerWords(c *topology.Container) string {
	if c == nil {
		if n.Runtime.Error != "" {
			return "container unknown"
		}
		return "no container"
	}

	text := c.State
	since := c.Started
	if c.State == "exited" {
		text = containerState(c)
		since = c.Finished
	}

	switch {
	case since == nil:
	case c.State == "running":
		text += " for " + notation.Period(n.Time.Sub(*since))
	default:
		text += " " + notation.Period(n.Time.Sub(*since)) + " ago"
	}

	if c.Restarts > 0 {
		text += ", " + output.Count(int(c.Restarts), "restart")
	}
	return text
}

func (n nodePage) etcdWords(p *output.Page) {
	e := n.Etcd
	d := n.Data
	p.Section("ETCD")
	p.Fact("Member:", "%s", output.Joined(" ", e.Name, output.Parens(output.Joined(", ", d.MemberID, output.Prefixed("cluster ", d.ClusterID)))))
	p.Fact("Unit:", "%s", e.Unit)
	p.Fact("Version:", "%s", output.Joined(", ", e.Version, e.Image))
	p.Fact("Peer URL:", "%s", strings.Join(e.PeerURLs, ", "))
	p.Fact("Flags:", "%s", e.FlagsError)
	n.healthWords(p)
	n.dataWords(p)
}

// otherEtcdWords describes the etcds that the API server of a host without etcd uses.
func (n nodePage) otherEtcdWords(p *output.Page) {
	p.Section("ETCD ON OTHER HOSTS")
	p.Fact("Servers:", "%s", strings.Join(n.APIServer.EtcdServers, ", "))
	p.Fact("Cluster:", "%s", n.Data.ClusterID)
	n.healthWords(p)
	for _, o := range n.Data.Others {
		p.Fact("Unused data:", "%s at revision %d", o.Path, o.Revision)
	}
}

func (n nodePage) healthWords(p *output.Page) {
	h := n.Health
	switch {
	case h.Error != "":
		p.Fact("Health:", "no answer: %s", h.Error)
	case h.Serves:
		p.Fact("Health:", "serving at %s as %s, revision %d, term %d", h.Endpoint, MemberRole(h), h.Revision, h.Term)
	default:
		p.Fact("Health:", "answering at %s without a leader, revision %d", h.Endpoint, h.Revision)
	}
	if alarms := n.Health.Alarms; len(alarms) > 0 {
		p.Fact("Alarms:", "%s", strings.Join(alarms, ", "))
	}
}

func (n nodePage) dataWords(p *output.Page) {
	d := n.Data
	where := d.Path
	if d.Assumed {
		where += " (assumed: no manifest names it)"
	}
	if d.Error != "" {
		p.Fact("Data:", "%s", d.Error)
		return
	}

	if d.MountPoint {
		where += ", a mount point"
	}
	if free, known := d.FreeSpace(); known {
		where += fmt.Sprintf(": %s, %s free", output.Size(d.Size), output.Size(free))
	}
	p.Fact("Data:", "%s", where)

	for _, o := range d.Others {
		p.Fact("", "there is also %s at revision %d", o.Path, o.Revision)
	}
	for _, o := range d.Ignored {
		p.Fact("", "%s is not used: %s", o.Path, o.Doubt.Words())
	}

	if d.WALFreeUnknown {
		p.Fact("WAL:", "%s", d.WALPath)
	} else if d.WALPath != "" {
		p.Fact("WAL:", "%s: %s free", d.WALPath, output.Size(d.WALFree))
	}

	if d.DBSize > 0 {
		size := output.Size(d.DBSize)
		if n.Etcd.Quota > 0 {
			size += fmt.Sprintf(" of a %s quota (%d%%)", output.Size(n.Etcd.Quota), int(math.Ceil(100*d.QuotaUse)))
		}
		p.Fact("Database:", "%s", size)
	}
	if d.Assumed && d.NoLog {
		p.Fact("", "no WAL was found here; etcd's settings may name another directory")
	} else {
		p.Fact("", "%s", d.DatabaseError)
	}

	if d.ConsistentIndex > 0 {
		text := fmt.Sprintf("revision %d, raft index %d", d.Revision, d.ConsistentIndex)
		switch {
		case d.InUse:
			text += ", read while etcd is running"
		case d.HighestRevision > d.Revision:
			text += fmt.Sprintf("; up to revision %d with the WAL", d.HighestRevision)
		}
		p.Fact("", "%s", text)
	}

	if len(d.Members) > 1 {
		var names []string
		for _, m := range d.Members {
			names = append(names, output.Joined(" ", m.Name, strings.Join(m.PeerURLs, ",")))
		}
		p.Fact("Members:", "%s", strings.Join(names, ", "))
	}
}

func (n nodePage) kubeletWords(p *output.Page) {
	k := n.Kubelet
	r := n.Runtime
	p.Section("KUBELET AND RUNTIME")
	switch {
	case !k.Running:
		p.Fact("Kubelet:", "%s", k.Error)
	case !k.Healthy:
		p.Fact("Kubelet:", "process %d: %s", k.PID, k.Error)
	case k.Started == nil: // reports of other versions may lack any field
		p.Fact("Kubelet:", "healthy, process %d", k.PID)
	default:
		p.Fact("Kubelet:", "healthy, process %d, started %s ago", k.PID, notation.Period(n.Time.Sub(*k.Started)))
	}

	p.Fact("", "%s", k.ConfigError)
	if r.Error != "" {
		p.Fact("Runtime:", "%s", r.Error)
		return
	}
	p.Fact("Runtime:", "%s %s at %s", r.Name, r.Version, r.Endpoint)
}

// certificateWords adds the bad certificates and the one that expires first.
func (n nodePage) certificateWords(p *output.Page) {
	p.Section("CERTIFICATES")

	var next *topology.Certificate
	var good int
	var unreadable []string
	for _, c := range n.Certificates {
		switch c.State {
		case "bad":
			p.Fact("Invalid:", "%s", c.Error)
		case "unreadable":
			unreadable = append(unreadable, c.Error)
		default:
			good++
			if next == nil || c.Expires.Before(*next.Expires) {
				next = &c
			}
		}
	}

	if next != nil {
		p.Fact("Valid:", "%d; first to expire: %s, on %s, in %s", good,
			next.Name, next.Expires.Format("2006-01-02"), notation.Period(next.Expires.Sub(n.Time)))
	}
	if len(unreadable) > 0 {
		p.Fact("Unreadable:", "%d; %s", len(unreadable), unreadable[0])
	}
}

func (n nodePage) strayWords(p *output.Page) {
	if len(n.Manifests.Stray) == 0 {
		return
	}
	p.Section("STRAY FILES in %s", n.Manifests.Path)
	for _, f := range n.Manifests.Stray {
		p.Fold("  ", "      ", f.File+": "+f.Detail)
	}
}
