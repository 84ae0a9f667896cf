package results

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// ReplacementsTitle returns the heading for the manifests that a restore exchanges.
func ReplacementsTitle(d *noderestore.Decision) string {
	if d.Downgrade != "" {
		return "Manifests for Kubernetes " + d.Downgrade
	}
	return "Manifests from before restore " + d.ManifestsOf
}

// PrintReplacements adds the manifests that a node gets. Components with the same change share a line.
func PrintReplacements(p *output.Page, node string, part *noderun.Part) {
	var changes, flags []string
	names := map[string][]string{} // of the components, by change
	for _, r := range part.Replacements {
		from := r.CurrentImage
		to := r.Image
		if name := from[:strings.LastIndex(from, ":")+1]; strings.HasPrefix(to, name) { // only the tag differs
			from = from[len(name):]
			to = to[len(name):]
		}

		change := fmt.Sprintf("%s instead of %s, from %s", to, from, r.Source)
		if !slices.Contains(changes, change) {
			changes = append(changes, change)
		}
		names[change] = append(names[change], r.Component)

		if len(r.Adds)+len(r.Removes) > 0 {
			flags = append(flags, r.Component+" "+output.Joined("; ", output.Prefixed("gets ", strings.Join(r.Adds, " ")), output.Prefixed("loses ", strings.Join(r.Removes, " "))))
		}
		if len(r.Carried) > 0 {
			flags = append(flags, r.Component+" keeps flags that its old version may not know: "+strings.Join(r.Carried, " "))
		}
		if len(r.NotTaken) > 0 {
			flags = append(flags, r.Component+" does not get these values of its pod, which admission may have set: "+strings.Join(r.NotTaken, " "))
		}
	}

	if len(changes) == 0 {
		p.Fact(node, "keeps its manifests")
	}
	for _, change := range changes {
		p.Fact(node, "%s: %s", notation.List(names[change]), change)
		node = ""
	}
	for _, text := range flags {
		p.Fact("", "%s", text)
	}
}

// PrintNotRestored adds the changes of an upgrade that a downgrade does not revert.
func PrintNotRestored(p *output.Page) {
	p.Section("Not downgraded, on any node")
	p.Fact("Programs:", "kubelet, kubeadm and kubectl. A kubelet must not have a newer minor version than the API servers")
	p.Fact("Kubelet:", "%s and kubeadm-flags.env; only the ConfigMap kubelet-config returns with the data", nodesetup.DefaultKubeletConfig)
	p.Fact("Certificates:", "the upgrade has renewed them, and they stay valid")
}
