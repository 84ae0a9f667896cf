package node

import (
	"iter"
	"path"
	"regexp"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
)

// readsFile matches the flags whose value is a file that a component reads at its start.
var readsFile = regexp.MustCompile(`(cert|key|ca|policy|config|auth|allowed)-?file$|config$|-certificate$|-key$`)

// goneFiles returns the value of Facts.GoneFiles.
func (l *inspector) goneFiles() (all []symptom.GoneFile) {
	for _, name := range nodesetup.Components() {
		file, _, err := l.facts.Component(name)
		if err != nil || file.Manifest == nil || !l.facts.runs(name) {
			continue
		}

		for flag, onNode := range filesIn(file.Manifest, name) {
			if len(l.missing([]string{onNode})) > 0 {
				all = append(all, symptom.GoneFile{Component: name, Flag: flag, Path: onNode})
			}
		}
	}
	return all
}

// filesIn yields the flags of a program that name a file in one of its volumes, with its path on the node.
func filesIn(m *staticpod.Manifest, program string) iter.Seq2[string, string] {
	return func(yield func(flag, onNode string) bool) {
		container, err := m.Program(program)
		if err != nil {
			return
		}

		flags, _ := container.ProgramFlags(program) // empty after an error
		for _, name := range flags.Names() {
			flag, _ := flags.Get(name)                                                    // "" if the value is not known
			isOnePath := path.IsAbs(flag.Value) && !strings.ContainsAny(flag.Value, ",:") // --tls-sni-cert-key has a list
			if !readsFile.MatchString(name) || !isOnePath {
				continue
			}
			if onNode, err := m.HostPath(container, flag.Value); err == nil && !yield(name, onNode) {
				return
			}
		}
	}
}
