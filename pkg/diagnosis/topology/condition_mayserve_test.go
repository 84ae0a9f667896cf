//go:build integration

package topology_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/sample"
)

// reasons returns errors with which a node cannot be asked. None of them shows the state of its etcd.
func reasons() []error {
	silent := func(text string) error { return fmt.Errorf("%w: %s", topology.ErrSilent, text) }
	var all []error
	for _, text := range []string{
		"no key of this machine is accepted there", "its host key is not known", "sudo asks for a password there", "the user there is not root",
		"not enough space for the program in /var/lib/etcd-restore/bin", "the file system of /var/lib/etcd-restore is read-only", "sha256sum is not there",
		"the login shell of the user does not start it: exit code 1", "no login within 45s", "Connection refused", "Connection closed by remote host",
		"Could not resolve hostname", "no answer within 30s", "exit code 2: out of memory",
	} {
		all = append(all, errors.New(text))
	}
	return append(all, silent("No route to host"), silent("Connection timed out"), fmt.Errorf("%w: %w", topology.ErrNoPod, context.DeadlineExceeded))
}

// TestHidden hides the answers of one or two nodes whose machines keep running. With less knowledge,
// the verdict may become unknown, but never another disaster, and no step may do harm. For that, the
// verdict has to be right in every situation that looks the same.
func TestHidden(t *testing.T) {
	t.Parallel()
	fates := slices.DeleteFunc(possibleFates(t), func(fate string) bool {
		return strings.Contains(fate, "without a login") || fate == "behind a firewall"
	})
	random := sample.Rand(t)
	for range 1000 {
		w := drawWorld(random, fates)
		if !w.real() {
			continue
		}
		why := reasons()[random.IntN(len(reasons()))]
		for i := range w.fates {
			for j := range i + 1 {
				w.hide(t, why, i, j)
			}
		}
	}
}

// real reports whether the machines that a restore left out are enough to serve together, or do not
// run. In a Situation, these machines always have a leader.
func (w *world) real() bool { return w.leftOut() == 0 || w.leftOut() > len(w.fates)/2 }

// leftOut returns the number of running voters that the last restore left out.
func (w *world) leftOut() (n int) {
	for i := range w.fates {
		if w.restored != nil && !slices.Contains(w.restored, i) && w.runs(i) && !w.has(i, "removed", "a learner", "deleted") {
			n++
		}
	}
	return n
}

// answers reports whether a machine can answer.
func (w *world) answers(i int) bool {
	return !w.has(i, "off", "gone", "deleted", "not asked", "without a pod", "reinstalled")
}

// unheardOf reports whether no machine of the last restore answers. The other machines do not know of
// the restore, and their old cluster has no quorum without these.
func (w *world) unheardOf(hidden []int, why error) bool {
	return errors.Is(why, topology.ErrSilent) && w.restored != nil && !slices.ContainsFunc(w.restored, func(i int) bool {
		return !slices.Contains(hidden, i) && !w.has(i, "off", "gone")
	})
}

// hide hides some nodes, and compares the verdict with the verdict on all nodes.
func (w *world) hide(t *testing.T, why error, some ...int) {
	t.Helper()
	if slices.ContainsFunc(some, func(i int) bool { return !w.answers(i) }) {
		return
	}
	whole := w.look(t).Verdict
	input := w.input(t)
	for _, i := range some {
		host := fmt.Sprintf(".0.%d", i+1)
		at := slices.IndexFunc(input.Answers, func(a topology.Answer) bool { return strings.HasSuffix(a.Host, host) })
		input.Answers[at] = topology.Answer{Host: input.Answers[at].Host, Err: why}
		if input.Kubernetes != nil && !w.takesPart(i) {
			for j := range input.Kubernetes.Pods {
				input.Kubernetes.Pods[j].Ready = input.Kubernetes.Pods[j].Ready && input.Kubernetes.Pods[j].Node != fmt.Sprintf("cp%d", i+1)
			}
		}
	}
	c := newPlane(t, input, topology.Choice{})
	v := verdictOf(c)
	wrong := func(format string, args ...any) {
		t.Errorf("%s\n  %s: %s\n  without %v (%v)\n  %s: %s\n    > %s\n  %s", w, strings.ToUpper(whole.State), whole.Message, some, why,
			strings.ToUpper(v.State), v.Message, strings.Join(words(v.Steps), "\n    > "), fmt.Sprintf(format, args...))
	}
	switch serves := w.serves(-1, true); {
	case v.State == topology.StateUnknown, v.State == whole.State:
	case v.State == topology.StateDegraded && (serves || whole.State == topology.StateSplit): // one of the clusters serves
	case v.State == topology.StateDown && (!serves || w.unheardOf(some, why)):
	default:
		wrong("another disaster")
	}
	after := w.clone()
	for _, i := range some {
		hidden := "without a login"
		if errors.Is(why, topology.ErrSilent) {
			hidden = "behind a firewall"
		}
		after.fates[i] = append(after.fates[i], hidden)
	}
	if _, harm := after.obey(t, c); harm != "" && !strings.HasPrefix(harm, "rejoin is refused") { // the refusal names the missing node
		wrong("%s", harm)
	}
}
