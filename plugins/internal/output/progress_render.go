package output

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// bar redraws one line of a terminal. It only uses ASCII, because the terminal may be a serial console.
type bar struct{ w io.Writer }

// ClearBar removes a bar from the current line of a terminal, so that a message does not continue that line. The bar
// then appears below the message.
func ClearBar(mode ProgressMode, w io.Writer) {
	if mode.On(w) == ProgressBar && Redraws(w) {
		fmt.Fprint(w, "\r\x1b[K")
	}
}

func (b *bar) interval() time.Duration { return 200 * time.Millisecond }

func (b *bar) draw(s state) { fmt.Fprintf(b.w, "\r\x1b[K%s", b.line(s)) }

// finish leaves the line on the terminal if the operation is complete. Otherwise it removes the line,
// because half a bar would look as if the operation continued. If the operation ended before the first line
// was drawn, it prints nothing.
func (b *bar) finish(s state) {
	if s.elapsed < b.interval() {
		return
	}
	fmt.Fprint(b.w, "\r\x1b[K")
	if s.done >= s.total {
		fmt.Fprintln(b.w, b.line(s))
	}
}

func (b *bar) line(s state) string {
	width := Width(b.w, 80) - 1 // a full last column would wrap
	text := Clean(s.what) + "  " + s.figures()
	room := min(30, width-len(text)-4)
	if s.total <= 0 || room < 5 {
		return text[:min(len(text), width)]
	}
	filled := room * s.percent() / 100
	return fmt.Sprintf("%s  [%s%s]", text, strings.Repeat("=", filled), strings.Repeat(" ", room-filled))
}

// plain prints a line every few seconds, for logs and pipes.
type plain struct{ w io.Writer }

func (p *plain) interval() time.Duration { return 5 * time.Second }

func (p *plain) draw(s state) { fmt.Fprintf(p.w, "%s  %s\n", Clean(s.what), s.figures()) }

// finish prints nothing if the operation ended before the first line.
func (p *plain) finish(s state) {
	if s.elapsed >= p.interval() {
		p.draw(s)
	}
}

// jsonLines prints JSON for programs, one object per line.
type jsonLines struct{ w io.Writer }

// statusLine is a line of jsonLines. Sizes are in bytes.
type statusLine struct {
	MessageType    string  `json:"message_type"` // "status", or "finished" in the last line
	What           string  `json:"what"`
	Done           int64   `json:"done"`
	Total          int64   `json:"total,omitempty"`
	BytesPerSecond int64   `json:"bytes_per_second"`
	Elapsed        float64 `json:"elapsed_seconds"`
	Left           float64 `json:"left_seconds,omitempty"`
}

func (j *jsonLines) interval() time.Duration { return time.Second }

func (j *jsonLines) draw(s state) { j.write("status", s) }

func (j *jsonLines) finish(s state) { j.write("finished", s) }

func (j *jsonLines) write(messageType string, s state) {
	// The operation continues even if its progress cannot be written.
	_ = WriteJSON(j.w, statusLine{
		MessageType:    messageType,
		What:           s.what,
		Done:           s.done,
		Total:          max(0, s.total),
		BytesPerSecond: int64(s.rate()),
		Elapsed:        s.elapsed.Round(time.Millisecond).Seconds(),
		Left:           max(0, s.left()).Round(time.Millisecond).Seconds(),
	})
}

// silent draws nothing.
type silent struct{}

func (silent) interval() time.Duration { return time.Hour }
func (silent) draw(state)              {}
func (silent) finish(state)            {}

// figures returns the state as text: "45%  471 MB/1.0 GB  230 MB/s  2s left".
func (s state) figures() string {
	rate := Size(int64(s.rate())) + "/s"
	switch {
	case s.total <= 0:
		return fmt.Sprintf("%s  %s", Size(s.done), rate)
	case s.done >= s.total:
		return fmt.Sprintf("100%%  %s  %s  in %s", Size(s.done), rate, round(s.elapsed))
	case s.left() < 0:
		return fmt.Sprintf("%3d%%  %s/%s", s.percent(), Size(s.done), Size(s.total))
	default:
		return fmt.Sprintf("%3d%%  %s/%s  %s  %s left",
			s.percent(), Size(s.done), Size(s.total), rate, round(s.left()))
	}
}

func round(d time.Duration) time.Duration {
	if d < 10*time.Second {
		return d.Round(100 * time.Millisecond)
	}
	return d.Round(time.Second)
}
