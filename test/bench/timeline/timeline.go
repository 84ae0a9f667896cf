// Package timeline adds times to the output of a command, and finds the phases of a restore in it.
package timeline

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

const withTimes = `set -o pipefail; begun=${EPOCHREALTIME/./}; "$@" 2>&1 | while IFS= read -r line; do
	ms=$(( (${EPOCHREALTIME/./} - begun) / 1000 )); printf '%3d.%03d %s\n' $((ms / 1000)) $((ms % 1000)) "$line"
done`

// Command returns a command that runs args, and prints the seconds since their start before each line of their output.
func Command(args ...string) []string {
	return append([]string{"bash", "-c", withTimes, "bash"}, args...)
}

var (
	estimateLine = regexp.MustCompile(`(?m)^ *(\d+\.\d)\d* +Downtime: +(about .*)`)
	stepLine     = regexp.MustCompile(`(?m)^ *(\d+\.\d)\d* +(?:\S+ +)?done +([a-z-]+)(\S*)`)
)

// Estimate returns the downtime that the plugin has announced in the output of Command, or "".
func Estimate(output string) string {
	if match := estimateLine.FindStringSubmatch(output); match != nil {
		return match[2]
	}
	return ""
}

// Phases returns the second at which the confirmation screen appeared, and at which the last node ended each phase. The
// start of etcd counts as a phase. The plugin needs --progress plain for that.
func Phases(output string) string {
	var ends []string
	if match := estimateLine.FindStringSubmatch(output); match != nil {
		ends = append(ends, "screen@"+match[1])
	}
	for _, match := range stepLine.FindAllStringSubmatch(output, -1) {
		phase := match[2]
		if phase+match[3] == "start/etcd" {
			phase = "etcd"
		}
		ends = slices.DeleteFunc(ends, func(end string) bool { return strings.HasPrefix(end, phase+"@") })
		ends = append(ends, phase+"@"+match[1])
	}
	return strings.Join(ends, " ")
}

// Stopped returns when the last node had stopped its old pods, in the output of Command for the plugin or for the script. It
// returns 0 if no node has stopped any.
func Stopped(output string) (last time.Duration) {
	for _, match := range stepLine.FindAllStringSubmatch(output, -1) {
		if step := match[2] + match[3]; step == "stop" || step == "stop/containers" {
			at, _ := time.ParseDuration(match[1] + "s") // the expression only matches numbers
			last = max(last, at)
		}
	}
	return last
}
