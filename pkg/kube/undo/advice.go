package undo

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// kubectl returns a command for an object.
func kubectl(verb string, path kubeobject.Path, flags ...string) string {
	words := []string{"kubectl", verb, path.Resource.String() + "/" + path.Name}
	if path.Namespace != "" {
		words = append(words, "-n", path.Namespace)
	}
	words = append(words, flags...)
	for n, word := range words {
		words[n] = notation.ShellWord(word)
	}
	return strings.Join(words, " ")
}

// tree is a part of a patch.
type tree = map[string]any

// asJSON encodes a value that was decoded from JSON, or has only the types of such a value.
func asJSON(value any) string {
	var b strings.Builder
	encoder := json.NewEncoder(&b)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value) // cannot fail for these types
	return strings.TrimSpace(b.String())
}

// isNew reports whether the plan lacks a command or a warning, and remembers it.
func (p *Plan) isNew(advice string) bool {
	known := p.advised[advice]
	p.advised[advice] = true
	return !known
}

// unblock adds a command to Unblock, unless it is already there.
func (p *Plan) unblock(command string) {
	if p.isNew(command) {
		p.Unblock = append(p.Unblock, command)
	}
}

// bypass adds a command that has to precede the others in Unblock.
func (p *Plan) bypass(command string) {
	if p.isNew(command) {
		p.Unblock = slices.Insert(p.Unblock, p.bypasses, command)
		p.bypasses++
	}
}

// afterwards adds a command to Afterwards, unless it is already there.
func (p *Plan) afterwards(command string) {
	if p.isNew(command) {
		p.Afterwards = append(p.Afterwards, command)
	}
}

// warn adds a warning about an obstacle or a danger. These precede all other warnings.
func (p *Plan) warn(format string, args ...any) {
	if warning := fmt.Sprintf(format, args...); p.isNew(warning) {
		p.Warnings = slices.Insert(p.Warnings, p.dangers, warning)
		p.dangers++
	}
}

// withholdCommands removes the commands that could end a deletion, unless all data is known to survive that.
func (p *Plan) withholdCommands() {
	if p.unchecked || len(p.Doomed)+len(p.Rescue) > 0 {
		p.Stuck = p.Stuck || len(p.Unblock) > 0
		p.Unblock = nil
		p.Afterwards = nil
		p.Volumes = nil
		p.bypasses = 0
	}
}
