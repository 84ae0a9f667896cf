package topology

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// saying returns advice that only consists of reasons.
func saying(reasons ...string) (a advice) {
	a.Say(reasons...)
	return a
}

// inOneSentence joins the reasons of advice, which are clauses, to a sentence that begins with lead. lead may be "".
func inOneSentence(lead string, a advice) advice {
	if clauses := saying(append([]string{lead}, a.Reasons...)...).Reasons; len(clauses) > 0 {
		a.Reasons = []string{strings.Join(clauses, "; ") + "."}
	}
	return a
}

// inSentences makes a sentence of each reason of advice that is a clause. The names of programs and nodes keep their case.
func (c *ControlPlane) inSentences(a advice) advice {
	var sentences []string
	for _, text := range a.Reasons {
		first, _, _ := strings.Cut(text, " ")
		if first != "etcd" && first != "kubeadm-config" && c.Node(strings.TrimRight(first, ",:")) == nil {
			text = strings.ToUpper(text[:1]) + text[1:]
		}
		sentences = append(sentences, strings.TrimSuffix(text, ".")+".")
	}
	a.Reasons = sentences
	return a
}

// withoutReasons returns advice that another reason already describes.
func withoutReasons(a advice) advice {
	a.Reasons = nil
	return a
}

// list returns the names of nodes as an enumeration.
func list(nodes []*Node) string { return notation.List(names(nodes)) }

// clause returns a sentence as part of another sentence.
func clause(sentence string) string { return strings.TrimSuffix(strings.TrimSpace(sentence), ".") }

// anyOf is like list, with "or".
func anyOf(nodes []*Node) string { return english.WordSeries(names(nodes), "or") }

// clausesOn returns "on NODES, CLAUSE" for each clause that the reports of some nodes have.
func clausesOn(nodes []*Node, clauseOf func(*Report) string) (clauses []string) {
	for left := slices.Clone(nodes); len(left) > 0; {
		text := clauseOf(left[0].Report)
		same := take(&left, func(n *Node) bool { return clauseOf(n.Report) == text })
		clauses = append(clauses, fmt.Sprintf("on %s, %s", list(same), text))
	}
	return clauses
}

// onEach is like clausesOn, and returns sentences.
func onEach(nodes []*Node, clauseOf func(*Report) string) (sentences []string) {
	for _, text := range clausesOn(nodes, clauseOf) {
		sentences = append(sentences, "On"+strings.TrimPrefix(text, "on")+".")
	}
	return sentences
}
