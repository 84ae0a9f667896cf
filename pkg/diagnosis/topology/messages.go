package topology

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// message is an error of a program that has one cause, and a known repair.
type message struct {
	of      []string // the programs that log it: components, theKubelet or theRuntime
	pattern string   // its first group is a name, a path or an ID, and matches no character that a shell interprets

	cause   string              // continues "PROGRAM fails, because"; %s is that group
	confirm func(logged) bool   // a fact beyond the log; nil if the program itself has checked the cause
	action  decision.Action     // with which recover repairs the kubelet; nil if only a person can
	repair  func(logged) []step // for a person
}

// Programs in message.of that are not components.
const (
	theKubelet = "the kubelet"
	theRuntime = "the container runtime"
)

// logged is a message that a failing program has logged.
type logged struct {
	program
	message
	word string // the first group of the pattern; "" if it has none
}

// knownError returns the message that explains a cause, if the last errors of the failing program have one.
func (p program) knownError(why cause) (found logged, known bool) {
	name, errs := p.errorsFor(why)
	for _, m := range messages() {
		if !slices.Contains(m.of, name) {
			continue
		}

		match := regexp.MustCompile(m.pattern).FindStringSubmatch(strings.Join(errs, "\n"))
		if match == nil {
			continue
		}

		found = logged{program: p.program(name), message: m, word: strings.Join(match[1:], "")}
		if m.confirm == nil || m.confirm(found) {
			return found, true
		}
	}
	return logged{}, false
}

// hasKnownError reports whether a message explains a cause. Another start would only repeat it.
func (p program) hasKnownError(why cause) bool {
	_, known := p.knownError(why)
	return known
}

// errorsFor returns the program whose log explains a cause, and its last errors. Other causes have their own checks.
func (p program) errorsFor(why cause) (name string, errs []string) {
	switch f := p.failure(); why {
	case runtimeCrashing:
		return theRuntime, f.RuntimeErrors
	case kubeletCrashing, kubeletRefuses:
		return theKubelet, f.KubeletErrors
	case crashing:
		return p.name, append([]string{p.ending()}, p.facts().Errors...)
	case notReady:
		return p.name, append([]string{p.APIServer.ReadyError}, f.ServerErrors...)
	}
	return "", nil
}

// clause names the program and the cause.
func (l logged) clause() string {
	return l.name + " fails, because " + strings.ReplaceAll(l.cause, "%s", l.word)
}

// editing returns the repair that changes the settings of a component. %s is the word of the message.
func editing(change string) func(logged) []step {
	return func(l logged) []step { return l.edit(strings.ReplaceAll(change, "%s", l.word)) }
}

// configuring returns the repair that changes the kubelet's configuration file.
func configuring(change string) func(logged) []step {
	return func(l logged) []step {
		return fixThen("vi "+hint.Path(l.Setup.OrDefault().Kubelet.Config), strings.ReplaceAll(change, "%s", l.word), restartKubelet)
	}
}

// kernelMessage returns the row for an error of the kubelet that kernel parameters cause.
func kernelMessage(pattern, cause string, need decision.KernelNeed) message {
	action := decision.SetKernel{For: need}
	var settings []string
	for _, p := range action.Parameters() {
		settings = append(settings, p.String())
	}

	repair := func(logged) []step {
		return fixThen("", "set "+strings.Join(settings, " ")+" with sysctl, and in /etc/sysctl.d", restartKubelet)
	}
	return message{of: []string{theKubelet}, pattern: pattern, cause: cause, action: action, repair: repair}
}
