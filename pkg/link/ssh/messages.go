package ssh

import (
	"slices"
	"strings"
	"sync"
	"time"
)

// messageDelay is how long ssh or sudo has to wait after a message until the user sees it. So the banner of a quick login
// stays hidden, and the address for an approval does not.
const messageDelay = 2 * time.Second

// messages is a writer for the output of ssh and sudo that the user has not seen yet.
type messages struct {
	mu    sync.Mutex
	text  string
	since time.Time // arrival of the first byte of text
}

func (m *messages) Write(p []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.text == "" {
		m.since = time.Now()
	}
	if len(m.text) < maxTail {
		m.text += string(p)
	}
	return len(p), nil
}

// take removes the lines and returns them, unless the first one is younger than age.
func (m *messages) take(age time.Duration) []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if time.Since(m.since) < age {
		return nil
	}
	lines := linesOf(m.text)
	m.text = ""
	return lines
}

// linesOf returns the lines of ssh and sudo, without empty ones, control characters and the marks of this package.
func linesOf(stderr string) (lines []string) {
	for line := range strings.Lines(sudoQuestion.ReplaceAllString(stderr, "\n")) {
		line = strings.TrimSpace(clean(line))
		if line != "" && !strings.Contains(line, mark) && line != sudoMark {
			lines = append(lines, line)
		}
	}
	return lines
}

// show prints the lines that it has not printed before.
func (l *link) show(lines []string) {
	for _, line := range lines {
		if _, repeated := l.shown.LoadOrStore(line, true); !repeated && l.group.Warn != nil {
			l.group.Warn(NameOf(l.host) + ": " + line)
		}
	}
}

// preface returns lines as the beginning of a question.
func (l *link) preface(lines []string) string {
	var text strings.Builder
	for _, line := range lines {
		text.WriteString(NameOf(l.host) + ": " + line + "\n")
	}
	return text.String()
}

// quotedLines is how many lines of ssh or sudo an error contains.
const quotedLines = 5

// quote adds the last lines of a program to the text, and returns f.
func (f *failure) quote(program, stderr string) *failure {
	lines := slices.DeleteFunc(slices.Compact(linesOf(stderr)), func(line string) bool { return line == f.text })
	if len(lines) > 0 {
		f.text += "; " + program + " printed: " + strings.Join(lines[max(0, len(lines)-quotedLines):], " / ")
	}
	return f
}
