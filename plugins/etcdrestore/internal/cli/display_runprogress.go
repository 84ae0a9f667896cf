package cli

import (
	"bytes"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderestore"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// RunProgress shows the progress of a run on one node, or on all nodes of a control plane. Each completed
// step is printed as a line. On a terminal, the current step is redrawn in place. If there are several nodes,
// the terminal has a line for the state of each node instead.
type RunProgress struct {
	w      io.Writer
	mode   output.ProgressMode
	one    bool     // there is only one node, which needs no name
	names  []string // [""] for one node
	width  int      // of the longest name
	run    string
	viaAPI func(name string) bool // the node is reached through an API server, and the restore stops it
	stop   chan struct{}
	idle   sync.WaitGroup // the ticker

	mu    sync.Mutex // guards the fields below
	phase string
	begun time.Time // start of the phase, by the local clock
	nodes map[string]*nodeProgress
	block *Block // used on a terminal
	rest  []byte // incomplete line of a hook's output

	brief     bool
	announced map[string]bool // the phases that a brief display has printed

	halting bool // a node has begun to stop its control plane early
	serving bool // an API server has become ready
	copying bool // the terminal shows the progress of a copy instead

	said    time.Time     // time of the last output
	silence time.Duration // time after said until a reminder is printed
}

// nodeProgress is the progress of one node.
type nodeProgress struct {
	nodeapi.RunStatus
	done, size int64     // bytes sent
	told       time.Time // when the last line about them was printed
	since      time.Time // start of the step, by the local clock
}

// newClusterProgress returns the display for a run on the nodes with these names. viaAPI reports whether a node is reached
// through an API server. The caller has to close the display.
func newClusterProgress(w io.Writer, mode output.ProgressMode, run string, names []string, viaAPI func(name string) bool) *RunProgress {
	return newRunProgress(&RunProgress{w: w, mode: mode.On(w), run: run, names: names, width: 12, viaAPI: viaAPI})
}

// newNodeProgress returns the display for a run on one node. The caller has to close it.
func newNodeProgress(w io.Writer, mode output.ProgressMode) *RunProgress {
	return newRunProgress(&RunProgress{w: w, mode: mode.On(w), one: true, names: []string{""}, width: 9})
}

func newRunProgress(c *RunProgress) *RunProgress {
	c.stop = make(chan struct{})
	c.nodes = map[string]*nodeProgress{}
	c.begun = time.Now()
	c.block = NewBlock(c.w)
	c.announced = map[string]bool{}
	c.spoken()

	for _, name := range c.names {
		c.nodes[name] = &nodeProgress{}
		c.width = max(c.width, min(len(name), 32))
	}
	if c.mode != output.ProgressNone {
		c.idle.Go(c.tick)
	}
	return c
}

// tick redraws the lines regularly, because they show elapsed times. If lines are not redrawn, it
// prints reminders when nothing has happened for a while.
func (c *RunProgress) tick() {
	t := time.NewTicker(250 * time.Millisecond)
	defer t.Stop()
	for {
		select {
		case <-c.stop:
			return
		case <-t.C:
			c.mu.Lock()
			c.draw("")
			if c.mode != output.ProgressBar && time.Since(c.said) >= c.silence {
				c.remind()
			}
			c.mu.Unlock()
		}
	}
}

// spoken stores the time of an output.
func (c *RunProgress) spoken() {
	c.said = time.Now()
	c.silence = Silence
	if c.brief {
		c.silence = Reminder
	}
}

// remind prints the current step of each node.
func (c *RunProgress) remind() {
	for _, name := range c.names {
		if n := c.nodes[name]; !n.Done() && (!c.one || n.isBegun()) {
			c.say(output.Clean(c.line(name)))
		}
	}
	c.said = time.Now()
	c.silence = Reminder
}

// Close draws the last state and stops.
func (c *RunProgress) Close() {
	select {
	case <-c.stop:
		return
	default:
	}
	close(c.stop)
	c.idle.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.draw(string(ended(c.rest)))
}

// makeRoom removes the lines from the terminal while a copy shows its own progress there, or draws them again.
func (c *RunProgress) makeRoom(copying bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if copying && !c.copying && c.mode == output.ProgressBar {
		_ = c.block.Draw("", nil) // an error while writing progress must not stop the work
	}
	c.copying = copying
}

// Phase implements clusterrestore.Progress.
func (c *RunProgress) Phase(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.phase = name
	c.begun = time.Now()
	c.spoken()

	switch c.mode {
	case output.ProgressJSON:
		c.json(phaseLine{"phase", c.run, name})
	case output.ProgressPlain:
		fmt.Fprintf(c.w, "%s: %s\n", name, phaseWords(name))
		c.announced[name] = true
	case output.ProgressBar:
		c.draw("")
	}
}

// phaseWords returns a description of a phase.
func phaseWords(phase string) string {
	return map[string]string{
		"upload":  "copying snapshot and plan to all nodes",
		"stage":   "preparing new data next to the old data",
		"go":      "starting the restore on all nodes",
		"restore": "Ctrl-C stops watching, not the restore",
		"back":    "starting the rollback on all nodes",
	}[phase]
}

// Sent implements transport.Progress.
func (c *RunProgress) Sent(node string, done, size int64) {
	c.mu.Lock()
	defer c.mu.Unlock()

	n := c.nodes[node]
	if n == nil {
		return
	}

	n.done = done
	n.size = size
	if c.brief { // the reminders have the figures
		return
	}

	if now := time.Now(); done == size || now.Sub(n.told) >= 5*time.Second {
		n.told = now
		c.spoken()
		switch c.mode {
		case output.ProgressJSON:
			c.json(sentLine{"upload", node, done, size})
		case output.ProgressPlain:
			fmt.Fprintf(c.w, "%-*s upload  %s\n", c.width, output.Clean(node), n.figures())
		}
	}
}

func (n *nodeProgress) figures() string {
	if n.size == 0 {
		return ""
	}
	return fmt.Sprintf("%3d%%  %s/%s", 100*n.done/n.size, output.Size(n.done), output.Size(n.size))
}

// Node implements clusterrestore.Progress.
func (c *RunProgress) Node(s nodeapi.RunStatus) {
	c.mu.Lock()
	defer c.mu.Unlock()

	n := c.nodes[s.Node]
	if n == nil {
		return
	}

	before := n.RunStatus
	n.RunStatus = s
	if isNext(before, s) || n.since.IsZero() {
		n.since = time.Now()
		c.spoken()
	}

	if s.Refused && !before.Refused {
		c.say("warning: cannot query " + output.Clean(s.Lost))
		c.say("hint: " + output.Clean(s.Remedy))
	}

	c.announceHalt(s)

	line := c.news(before, s)
	switch {
	case c.mode == output.ProgressNone:
	case c.mode == output.ProgressJSON && !c.one:
		c.json(nodeLine{"node", s})
	case c.mode == output.ProgressJSON && isNext(before, s):
		c.json(newStepLine(before, s))
	case c.mode == output.ProgressBar && !c.one:
		c.draw("")
	case c.brief && isRoutine(s):
		c.announce(s)
	case line == "":
		c.draw("")
	default:
		c.say(c.prefix(s.Node) + line)
	}

	c.announceServing(s)
}

// announceHalt prints a line when the first node stops its control plane before the new data is ready.
func (c *RunProgress) announceHalt(s nodeapi.RunStatus) {
	if c.one || c.halting || s.GoingBack || s.Phase+"/"+s.Step != noderestore.StepHalt {
		return
	}
	c.halting = true
	if c.mode == output.ProgressPlain || c.mode == output.ProgressBar {
		c.say("The cluster is down, so its programs stop during this phase.")
	}
}

// announceServing prints a line when the first API server of a restored cluster is ready. JSON has that time in a field.
func (c *RunProgress) announceServing(s nodeapi.RunStatus) {
	ready := s.Committed && !s.Ready.IsZero() // a rollback also sets Ready, even if nothing serves
	if c.one || c.serving || !ready {
		return
	}
	c.serving = true
	if c.mode == output.ProgressPlain || c.mode == output.ProgressBar {
		c.say("The API is available again, first on " + output.Clean(s.Node) + ".")
	}
}

// isNext reports whether a status contains another event of a step than the status before.
func isNext(before, s nodeapi.RunStatus) bool {
	return before.Step != s.Step || before.Event != s.Event || !before.Since.Equal(s.Since)
}

// isBegun reports whether the node is working on a step.
func (n *nodeProgress) isBegun() bool {
	return n.Event == string(journal.Intent) || n.Event == string(journal.Undoing)
}

// took returns the duration of a step that has ended, or 0 if it is not known.
func took(before, s nodeapi.RunStatus) time.Duration {
	if before.Step != s.Step {
		return 0
	}
	return max(0, s.Since.Sub(before.Since))
}

// news returns the text about a completed step or a problem, or "". The result of a run on one node contains
// how it ended.
func (c *RunProgress) news(before, s nodeapi.RunStatus) string {
	switch {
	case s.Refused: // already reported
		return ""
	case s.Lost != "" && before.Lost == "" && c.isSilent(s.Node):
		return "no API server is up: the node continues by itself"
	case s.Lost != "" && before.Lost == "":
		return "not responding: " + output.Clean(s.Lost)
	case c.one && (s.Done() || s.Still):
		return ""
	case s.Absent != before.Absent:
		return output.Clean(s.Absent)
	case s.Outcome != before.Outcome:
		return output.Clean(s.Outcome)
	case s.Still && !before.Still:
		return "no process is running"
	case !isNext(before, s), s.Event == string(journal.Intent), s.Event == string(journal.Undoing):
		return ""
	}

	text := output.Clean(fmt.Sprintf("%-9s %-30s", s.Event, s.Phase+"/"+s.Step))
	if d := took(before, s); d > 0 {
		text += fmt.Sprintf(" %5.1fs", d.Seconds())
	}
	if s.Event == string(journal.Failed) {
		text += "  " + output.Clean(s.Error)
	}
	return strings.TrimRight(text, " ")
}

// prefix returns the start of a line about a node.
func (c *RunProgress) prefix(name string) string {
	if c.one {
		return ""
	}
	return fmt.Sprintf("%-*s ", c.width, output.Clean(name))
}

// Warn implements clusterrestore.Progress.
func (c *RunProgress) Warn(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.say("warning: " + output.Clean(err.Error()))
}

// Hook announces a hook. Its output follows.
func (c *RunProgress) Hook(when string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.say("hook " + when)
}

// Write prints the output of a hook. On a terminal, complete lines are printed above the lines of the
// nodes.
func (c *RunProgress) Write(text []byte) (int, error) {
	if c.mode != output.ProgressBar {
		return c.w.Write(text)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rest = append(c.rest, text...)
	if end := bytes.LastIndexByte(c.rest, '\n') + 1; end > 0 {
		c.draw(string(c.rest[:end]))
		c.rest = c.rest[end:]
	}
	return len(text), nil
}

// ended adds the end of a line.
func ended(line []byte) []byte {
	if len(line) == 0 {
		return nil
	}
	return append(line, '\n')
}

// say prints a message, above the lines of the nodes.
func (c *RunProgress) say(line string) {
	switch c.mode {
	case output.ProgressJSON:
		c.json(SayLine{MessageType: "message", Message: line})
	case output.ProgressBar:
		c.draw(line + "\n")
	default:
		fmt.Fprintln(c.w, line)
	}
}

// draw redraws the lines of the nodes on a terminal, with text above them. They fit a small terminal, in
// ASCII. The least important part of a line comes last, because it may be cut off.
func (c *RunProgress) draw(text string) {
	if c.mode != output.ProgressBar || c.copying {
		return
	}

	var lines []string
	width := output.Width(c.w, output.Columns) - 1
	switch {
	case c.one && c.nodes[""].isBegun():
		lines = append(lines, output.Shorten(c.line(""), width))
	case c.phase != "":
		lines = append(lines, output.Shorten(fmt.Sprintf("%s  %s %s: %s", c.run, c.phase, output.Seconds(time.Since(c.begun)), phaseWords(c.phase)), width))
		for _, name := range c.names[:min(len(c.names), maxLines)] {
			lines = append(lines, output.Shorten("  "+c.line(name), width))
		}
	}

	_ = c.block.Draw(text, lines) // an error while writing progress must not stop the work
}

// isSilent reports whether no answers of a node are expected: the restore has stopped the API server
// through which it is reached.
func (c *RunProgress) isSilent(name string) bool {
	return c.phase == "restore" && c.viaAPI != nil && c.viaAPI(name)
}

// maxLines leaves space for other text on a terminal with 24 lines.
const maxLines = 18

func (c *RunProgress) line(name string) string {
	n := c.nodes[name]
	text := fmt.Sprintf("%-*s ", c.width, name)
	isAtSnapshot := n.Phase+"/"+n.Step == noderestore.StepSnapshot && n.Event == string(journal.Intent)
	needsSnapshot := n.size > 0 && (n.Step == "" || isAtSnapshot)

	switch {
	case n.Outcome != "":
		text += n.Outcome
	case n.Absent != "":
		text += n.Absent
	case n.Refused:
		text += fmt.Sprintf("%s/%s, cannot be queried for %s: %s", n.Phase, n.Step, output.Seconds(time.Since(n.LostSince)), n.Lost)
	case n.Lost != "" && c.isSilent(name):
		if c.mode == output.ProgressPlain && !c.brief { // a log of all steps shows where the reports have ended
			text += n.Phase + "/" + n.Step + ", "
		}
		text += fmt.Sprintf("runs on its own; reports again once an API server is up  %s", output.Seconds(time.Since(n.LostSince)))
	case n.Lost != "":
		text += fmt.Sprintf("%s/%s, not responding for %s: %s", n.Phase, n.Step, output.Seconds(time.Since(n.LostSince)), n.Lost)
	case n.Still:
		text += fmt.Sprintf("%s/%s, but no process is running", n.Phase, n.Step)
	case needsSnapshot && n.done < n.size:
		text += fmt.Sprintf("upload %s %s", bar(n.done, n.size, 24), n.figures())
	case needsSnapshot && c.phase == "upload":
		text += "has the snapshot, waiting for the remaining transfers"
	case needsSnapshot:
		text += "verifying the snapshot"
	case n.Step == "":
		text += c.phase
	case n.Held && len(c.names) == 1:
		text += "prepared"
	case n.Held:
		text += fmt.Sprintf("prepared, waiting for the other nodes  %s", output.Seconds(time.Since(n.since)))
	case n.Event == string(journal.Failed):
		text += fmt.Sprintf("%s/%s failed: %s", n.Phase, n.Step, n.Error)
	case n.GoingBack:
		text += fmt.Sprintf("rolling back: %s/%s  %s", n.Phase, n.Step, output.Seconds(time.Since(n.since)))
	default:
		text += fmt.Sprintf("%s/%s  %s", n.Phase, n.Step, output.Seconds(time.Since(n.since)))
		step := n.Phase + "/" + n.Step
		hasNoOthers := step == "stop/others" && len(c.names) == 1
		if a := nodeapi.ActivityOf(step); a.Waits && n.isBegun() && !c.one && !hasNoOthers {
			text += "  " + a.String()
		}
	}
	return text
}

// bar draws a progress bar.
func bar(done, size int64, width int) string {
	if size <= 0 {
		return ""
	}
	filled := int(int64(width) * min(done, size) / size)
	return "[" + strings.Repeat("=", filled) + strings.Repeat(" ", width-filled) + "]"
}

// Lines of --progress=json.
type (
	phaseLine struct {
		MessageType string `json:"message_type"`
		Run         string `json:"run"`
		Phase       string `json:"phase"`
	}
	sentLine struct {
		MessageType string `json:"message_type"`
		Node        string `json:"node"`
		Done        int64  `json:"done"`
		Total       int64  `json:"total"`
	}
	nodeLine struct {
		MessageType string `json:"message_type"`
		nodeapi.RunStatus
	}
	stepLine struct { // for one node
		MessageType string  `json:"message_type"`
		Phase       string  `json:"phase"`
		Step        string  `json:"step"`
		Event       string  `json:"event"` // begin, done, undoing, undone, failed
		Seconds     float64 `json:"elapsed_seconds,omitempty"`
		Error       string  `json:"error,omitempty"`
	}
)

func newStepLine(before, s nodeapi.RunStatus) stepLine {
	line := stepLine{"step", s.Phase, s.Step, s.Event, took(before, s).Seconds(), s.Error}
	if s.Event == string(journal.Intent) {
		line.Event = "begin"
	}
	return line
}

func (c *RunProgress) json(line any) {
	// An error while writing progress must not stop the work.
	_ = output.WriteJSON(c.w, line)
}

const (
	// Silence is the time without output after which a message explains what the program is waiting
	// for.
	Silence = 4 * time.Second
	// Reminder is the interval at which this message is repeated.
	Reminder = 30 * time.Second
)

// SayLine is a line of progress in the format of --progress=json.
type SayLine struct {
	MessageType string `json:"message_type"`
	Message     string `json:"message"`
}
