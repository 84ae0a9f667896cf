package results

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// NodeFailure is what a node knows about why its etcd, kubelet or API server does not work.
type NodeFailure struct {
	Node string `json:"node"`
	symptom.Failure

	EtcdContainer      *topology.Container `json:"etcdContainer,omitempty"`      // if etcd does not serve
	APIServerContainer *topology.Container `json:"apiServerContainer,omitempty"` // if it has ended although etcd serves
}

// Failures returns the failures of the nodes that are not excluded. It omits a node whose only problem is that it cannot
// reach its peers.
func Failures(nodes []topology.Node) (all []NodeFailure) {
	for _, n := range nodes {
		if n.Report == nil || n.Report.Failure == nil || n.Excluded {
			continue
		}

		if r := n.Report; r.IsCutOff() && (r.Kubelet.Healthy || r.Bare()) {
			continue
		}

		f := NodeFailure{Node: n.Name, Failure: *n.Report.Failure}
		serves := n.Report.Health.Serves
		for _, c := range n.Report.Manifests.Components {
			k := c.Container
			switch {
			case k == nil, k.Finished != nil && c.Changed != nil && c.Changed.After(*k.Finished): // it had another manifest
			case c.Name == "etcd" && !serves:
				f.EtcdContainer = k
			case c.Name == "kube-apiserver" && serves && k.State == "exited":
				f.APIServerContainer = k
			}
		}
		all = append(all, f)
	}
	return all
}

// OwnFailure returns the failure of a node for a page with [NodeWords], which already has the containers.
func OwnFailure(r *topology.Report) []NodeFailure {
	if r.Failure == nil {
		return nil
	}
	return []NodeFailure{{Node: r.Hostname, Failure: *r.Failure}}
}

const (
	// failureLines is the maximum number of lines below the title of a failure.
	failureLines = 7
	// errorLines is the maximum number of lines for one error from a log.
	errorLines = 3
	// factWidth is the width of a fact's text.
	factWidth = output.Columns - output.LabelWidth
)

// FailureWords adds one block for each group of nodes with the same failure. It omits the errors that the page or the verdict
// already quotes.
func FailureWords(p *output.Page, failures []NodeFailure, verdict string) {
	quoted := withoutSpace(p.String() + verdict)
	var blocks []failureBlock
	for i := range failures {
		facts := slices.DeleteFunc(failures[i].facts(), func(f failureFact) bool { return f.isIn(quoted) })
		blocks = addFailure(blocks, failures[i].Node, facts)
	}

	shownOn := map[string]string{} // the first node with an error
	for _, b := range blocks {
		p.Section("FAILURE on %s", notation.List(b.nodes))
		b.words(p, shownOn)
	}
}

// failureBlock is the failure of one or more nodes.
type failureBlock struct {
	nodes []string
	facts []failureFact
}

// failureFact is a line of a block, before it is wrapped.
type failureFact struct {
	label, text  string
	fromLog      bool
	fewest, most uint32 // restarts on the nodes of the block
}

// addFailure adds a node to the block whose facts only differ in the number of restarts, or else to a new one.
func addFailure(blocks []failureBlock, node string, facts []failureFact) []failureBlock {
	if len(facts) == 0 {
		return blocks
	}

	same := func(a, b failureFact) bool { return a.label == b.label && a.text == b.text }
	at := slices.IndexFunc(blocks, func(b failureBlock) bool { return slices.EqualFunc(b.facts, facts, same) })
	if at < 0 {
		return append(blocks, failureBlock{[]string{node}, facts})
	}

	b := &blocks[at]
	b.nodes = append(b.nodes, node)
	for i, f := range facts {
		b.facts[i].fewest = min(b.facts[i].fewest, f.fewest)
		b.facts[i].most = max(b.facts[i].most, f.most)
	}
	return blocks
}

// words adds as many facts as fit. shownOn contains the errors of earlier blocks.
func (b failureBlock) words(p *output.Page, shownOn map[string]string) {
	left := failureLines
	for i, f := range b.facts {
		if left == 0 {
			return
		}

		text := f.text + f.restarts()
		if first := shownOn[f.text]; first != "" {
			text = "the same error as on " + first
		} else if f.fromLog {
			shownOn[f.text] = b.nodes[0]
		}

		others := min(len(b.facts)-i-1, left-2) // each of them should get a line
		lines := fitted(text, min(errorLines, left-max(others, 0)))
		p.Fact(f.label, "%s", strings.Join(lines, " "))
		left -= len(lines)
	}
}

// fitted wraps a text, and abridges it until it has at most count lines, none of which is too long.
func fitted(text string, count int) []string {
	words := strings.Fields(output.Clean(strings.Join(strings.Fields(text), " ")))
	for i, word := range words {
		if len(word) > factWidth { // the ID of a container just fits without its quotes
			words[i] = service.AbridgeError(strings.Trim(word, `\"`), factWidth)
		}
	}

	text = strings.Join(words, " ")
	for width := count * factWidth; ; width -= 4 {
		if lines := output.Wrap(service.AbridgeError(text, width), factWidth); len(lines) <= count || width <= factWidth {
			return lines
		}
	}
}

func (f failureFact) restarts() string {
	switch {
	case f.most == 0:
		return ""
	case f.fewest == f.most:
		return ", " + output.Count(int(f.most), "restart")
	}
	return fmt.Sprintf(", %d to %d restarts", f.fewest, f.most)
}

// isIn reports whether a screen without its spaces quotes the fact. Other parts of the screen may have shortened a long error.
func (f failureFact) isIn(screen string) bool {
	const compared = 120
	start, _, _ := strings.Cut(withoutSpace(output.Clean(f.text)), "…")
	return f.label != unitLabel && start != "" && strings.Contains(screen, start[:min(len(start), compared)])
}

func withoutSpace(text string) string { return strings.Join(strings.Fields(text), "") }

const unitLabel = "Unit:"

// facts returns what is known, the most specific facts first.
func (n *NodeFailure) facts() (all []failureFact) {
	add := func(label, text string, restarts uint32) {
		if text != "" {
			all = append(all, failureFact{label: label, text: text, fewest: restarts, most: restarts})
		}
	}

	if k := n.EtcdContainer; k != nil && (k.State != "running" || k.Restarts > 0) {
		add("etcd:", containerState(k), k.Restarts)
	}
	if k := n.APIServerContainer; k != nil {
		add("API server:", containerState(k), k.Restarts)
	}
	for _, u := range []*symptom.FailedUnit{n.Etcd, n.Kubelet, n.Runtime} {
		if u != nil && (u.Restarting || u.Masked || !strings.HasPrefix(u.State, "active ")) {
			add(unitLabel, unitState(u), u.Restarts)
		}
	}

	add("Memory:", n.MemoryWords(), 0)
	if n.ImageTooOld() {
		add("Version:", n.VersionWords(), 0)
	}
	if n.MissingImage != "" {
		add("Image:", n.MissingImage+" is not on the node", 0)
	}
	add("Port:", strings.Join(n.PortHolders, "; "), 0)
	add("Missing:", strings.Join(n.Missing, ", "), 0)
	return append(all, n.errorFacts()...)
}

// errorFacts returns the newest error of each log, and then etcd's earlier ones.
func (n *NodeFailure) errorFacts() (all []failureFact) {
	add := func(label string, errors []string) {
		if len(errors) > 0 && errors[len(errors)-1] != "" {
			all = append(all, failureFact{label: label, text: errors[len(errors)-1], fromLog: true})
		}
	}

	add("Runtime log:", n.RuntimeErrors)
	add("API log:", n.ServerErrors)
	add("Kubelet log:", n.KubeletErrors)
	if k := n.APIServerContainer; k != nil {
		add("API log:", []string{k.LastWords})
	}
	for count := len(n.EtcdErrors); count > 0; count-- {
		add("etcd log:", n.EtcdErrors[:count])
	}
	return all
}

func containerState(k *topology.Container) string {
	if k.State != "exited" {
		return k.State
	}
	return output.Joined(" ", fmt.Sprintf("exited with %d", k.ExitCode), output.Parens(unusualReason(k)))
}

// unusualReason returns the runtime's reason for the end of a container, or "" if it only repeats the exit code.
func unusualReason(k *topology.Container) string {
	if k.Reason == "Completed" || k.Reason == "Error" {
		return ""
	}
	return k.Reason
}

func unitState(u *symptom.FailedUnit) string {
	text := u.Name + " is " + u.State
	if u.Masked {
		text += ", masked"
	}
	switch u.Result {
	case "":
		return text
	case "exit-code":
		return fmt.Sprintf("%s, exit code %d", text, u.ExitCode)
	}
	return text + ", result " + u.Result
}
