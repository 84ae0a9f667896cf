// Package linktest is the link of a workstation to its nodes and its API server. The link can drop at each point of a
// command. A point is a moment and the name of a request, such as "after tell go".
package linktest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Short is the length of an outage that ends before the next attempt of a request.
const Short = 100 * time.Millisecond

// Link carries all connections of a workstation. The zero value never drops.
type Link struct {
	requests sync.Map     // names, by the IDs of their ssh processes
	answers  atomic.Int64 // of the API server, to the current command

	mu     sync.Mutex
	conns  []*net.TCPConn
	until  time.Time                        // end of the outage
	length func(point string) time.Duration // nil outside of Drop
	passed map[string]bool                  // whether the link has dropped there
}

// Drop runs a command. When the command first passes a point, the link drops for the length, unless that is 0.
func (l *Link) Drop(length func(point string) time.Duration, command func()) (passed, dropped []string) {
	l.mu.Lock()
	l.length, l.passed = length, map[string]bool{}
	l.mu.Unlock()
	l.answers.Store(0)
	command()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.length, l.until = nil, time.Time{}
	passed = slices.Sorted(maps.Keys(l.passed))
	return passed, slices.DeleteFunc(slices.Clone(passed), func(point string) bool { return !l.passed[point] })
}

// pass records a point, and reports whether the link stays up there.
func (l *Link) pass(point string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, again := l.passed[point]; again || l.length == nil {
		return true
	}
	length := l.length(point)
	if l.passed[point] = length > 0; length == 0 {
		return true
	}
	for _, conn := range l.conns {
		_, _ = conn.CloseRead(), conn.CloseWrite() // it may have ended
	}
	l.conns, l.until = nil, time.Now().Add(max(length, time.Until(l.until)))
	return false
}

// admit adds a connection, and reports whether the link is up.
func (l *Link) admit(conn *net.TCPConn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conns = append(l.conns, conn)
	return time.Now().After(l.until)
}

// requestName returns the request or the command in the first line of the agent's input, with its action and flags.
func requestName(line string) string {
	var request struct{ Args []string }
	_ = json.NewDecoder(strings.NewReader(line)).Decode(&request) // a canceled request has no name
	var words []string
	for i, arg := range request.Args {
		flag, _, _ := strings.Cut(arg, "=")
		switch {
		case i == 1 && arg == "request":
		case i == 1, i == 2 && slices.Contains([]string{"agent-pod", "request"}, request.Args[1]), strings.HasPrefix(flag, "--"):
			words = append(words, flag)
		case i == 3 && request.Args[1] == "request":
			words = append(words, choices(arg)...)
		}
		if arg == "--" {
			break
		}
	}
	return strings.Join(words, " ")
}

// choices returns the signal in the input of a request, and the names of the booleans and numbers that are set.
func choices(input string) (words []string) {
	var fields map[string]any
	_ = json.Unmarshal([]byte(input), &fields) // other inputs have no choices
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		number, _ := fields[name].(float64)
		if name == "Signal" {
			words = append(words, fmt.Sprint(fields[name]))
		} else if fields[name] == true || number != 0 {
			words = append(words, name)
		}
	}
	return words
}
