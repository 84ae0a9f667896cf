package cli

import (
	"errors"
	"regexp"
	"strings"

	"github.com/etcd-restore/etcd-restore/internal/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/transport"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// ForWorkstation returns the error of a command with hints that work on this machine. A node suggests commands below
// "node", which would inspect or change the workstation.
func ForWorkstation(opts *Options, err error) error {
	var exit *transport.ExitError
	var outermost interface{ Hint() string }
	o, fromNode := opts.connected, errors.As(err, &exit)
	ownHint := errors.As(err, &outermost) && outermost != exit // the workstation has added it
	switch {
	case o == nil:
		return err
	case reason.Of(err) == reason.NoSuchRun && !ownHint:
		return output.WithHint(err, "list the finished runs, which removes nothing: %s; or show an unfinished one: %s",
			o.Command("prune --all"), o.Command("status"))
	case fromNode:
		return relayed{err, o, exit.Node}
	}
	return err
}

// relayed is the error of one or more nodes. Its text can contain hints, too.
type relayed struct {
	error
	options *ClusterOptions
	node    string // the first of them, which has sent the hint
}

func (r relayed) Unwrap() error { return r.error }
func (r relayed) Error() string { return r.options.fromHere(r.error.Error(), "that node") }

// Hint returns the hint of the nodes.
func (r relayed) Hint() string { return r.options.fromHere(output.HintOf(r.error), r.node) }

// nodeCommand matches a command below "node", up to the next one. The submatch is its arguments.
var nodeCommand = regexp.MustCompile(`kubectl[ -]etcd[-_]restore node (\w[^;\n]*)`)

// fromHere replaces the commands below "node" in a text with those for the whole control plane. If there is no such
// command, it adds where to run it.
func (o *ClusterOptions) fromHere(text, node string) string {
	return nodeCommand.ReplaceAllStringFunc(text, func(command string) string {
		args := strings.Fields(nodeCommand.FindStringSubmatch(command)[1])
		switch verb := args[0]; {
		case len(args) > 2: // it has flags
		case verb == "status", verb == "runs":
			return o.Command("status")
		case verb == "resume", verb == "rollback", verb == "prune":
			return o.Command(verb) // without the run, which has another name on each node
		}
		return command + "  # on " + node
	})
}
