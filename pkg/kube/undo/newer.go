package undo

import (
	"errors"
	"fmt"

	"k8s.io/apimachinery/pkg/util/version"
)

// ErrMayLose is the cause of an item that fails because its restore may lose data, unless Cluster.AllowDataLoss is set.
var ErrMayLose = errors.New("the restore may lose data")

// knownMinor is the minor version of k8s.io/api in go.mod.
const knownMinor = 37

// isKnownVersion reports whether the API server is known to have no newer fields than the types of this program.
func (c *Cluster) isKnownVersion() bool {
	info, err := c.discovery.ServerVersion()
	if err != nil { // the other requests have the same error, if it matters
		return false
	}
	server, err := version.ParseGeneric(info.GitVersion)
	return err == nil && server.Minor() <= knownMinor
}

// checkFields fails the items whose stored objects have fields that this program cannot decode. They would be restored
// without these fields, and force would remove them from the live objects.
func (g *gatherer) checkFields() error {
	if g.cluster.isKnownVersion() { // an unknown field is then one that Kubernetes has removed
		return nil
	}

	for _, i := range g.Items {
		e, found := g.from.find(i.Path)
		if !found || !i.active() || i.untouched {
			continue
		}
		unknown, err := g.from.Index.HasUnknownFields(e)
		if err := ofDatabase(err); err != nil {
			return err
		}
		if unknown {
			g.risk(i, fmt.Sprintf("it has fields that this program cannot restore, because they are newer than Kubernetes 1.%d. Use a newer version of the program", knownMinor))
		}
	}
	return nil
}

// risk fails an item whose restore may lose data. If the user has accepted that, the reason becomes a note.
func (p *Plan) risk(i *Item, reason string) {
	if p.cluster.AllowDataLoss {
		i.note(reason)
		return
	}
	i.fail(reason)
	i.Cause = ErrMayLose
}
