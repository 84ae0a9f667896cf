package cli

import (
	"cmp"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Brief makes the display print one line for each phase, instead of one for each step of each node. It still prints problems,
// and reminders during a long phase. JSON does not change. Consecutive runs share announced, so that they do not repeat a phase.
func (c *RunProgress) Brief(announced map[string]bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.brief = c.mode != output.ProgressJSON
	c.announced = announced
	c.spoken()
}

// isRoutine reports whether a brief display omits a change of a node, because its work goes as planned.
func isRoutine(s nodeapi.RunStatus) bool {
	if s.Outcome != "" {
		return s.Outcome == string(journal.Complete)
	}
	inContact := s.Lost == "" && s.Absent == ""
	return inContact && !s.Still && s.Event != string(journal.Failed)
}

// announce prints the line for the phase of a node, if it is the first one to reach it.
func (c *RunProgress) announce(s nodeapi.RunStatus) {
	phase := s.Phase
	if s.GoingBack {
		phase = "back"
	}
	if phase == "" || c.announced[phase] {
		return
	}
	c.announced[phase] = true
	line := phase + ": " + cmp.Or(nodePhaseWords(phase), phaseWords(phase))
	c.say(output.Clean(strings.TrimSuffix(line, ": ")))
}

// nodePhaseWords returns a description of a phase in a journal, or "".
func nodePhaseWords(phase string) string {
	return map[string]string{
		"stop":         "stopping the old etcd",
		"cutover":      "switching to the new data",
		"join":         "copying the data from the other members",
		"start":        "starting with the new data",
		"verify":       "waiting until the new data is served",
		"post-restore": "finishing",
		"post-rejoin":  "finishing",
		"back":         "rolling back",
	}[phase]
}
