package service

import (
	"encoding/json"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

// maxLogTail is how many bytes of a log are read, from its end: a stack trace after the error must fit.
const maxLogTail = 64 << 10

// ContainerLog returns the last lines in the log file of a container, or nil if it cannot be read.
func ContainerLog(path string) []string {
	text := tail(path, maxLogTail)

	var lines []string
	begun := map[string]string{} // the first parts of a line, by stream
	for record := range strings.Lines(text) {
		stream, part, complete := parseRecord(record)
		begun[stream] += part
		if complete {
			lines = append(lines, begun[stream])
			delete(begun, stream)
		}
	}

	for _, stream := range slices.Sorted(maps.Keys(begun)) {
		lines = append(lines, begun[stream])
	}
	return lines
}

// maxFileTail is how many bytes of a service's log are read, from its end. A kubelet without an API server logs a lot.
const maxFileTail = 512 << 10

// FileLog returns the last lines in the log file of a service, or nil if it cannot be read.
func FileLog(path string) []string {
	return slices.Collect(strings.Lines(tail(path, maxFileTail)))
}

// tail returns the lines that begin in the last bytes of a regular file, or "" if it cannot be read.
func tail(path string, size int64) string {
	info, err := os.Stat(path)
	if err != nil || !info.Mode().IsRegular() { // a pipe would block
		return ""
	}
	file, err := os.Open(path)
	if err != nil {
		return ""
	}
	defer file.Close()

	start := max(0, info.Size()-size)
	text, err := io.ReadAll(io.NewSectionReader(file, start, size))
	if err != nil {
		return ""
	}
	if _, complete, found := strings.Cut(string(text), "\n"); found && start > 0 {
		return complete
	}
	return string(text)
}

// criRecord matches the beginning of a record of containerd and CRI-O: the time, the stream, and P for a part or F for the end
// of a line.
var criRecord = regexp.MustCompile(`^\S* (stdout|stderr) ([FP]) `)

// parseRecord returns the stream and the text of a record in a log file, and whether it completes a line. Runtimes split long
// lines, and CRI-O also splits those that arrive in several reads.
func parseRecord(record string) (stream, text string, complete bool) {
	if match := criRecord.FindStringSubmatch(record); match != nil {
		text = record[len(match[0]):]
		if match[2] == "P" {
			return match[1], strings.TrimSuffix(text, "\n"), false
		}
		return match[1], text, true
	}

	var docker struct{ Log, Stream string }
	if json.Unmarshal([]byte(record), &docker) == nil {
		return docker.Stream, docker.Log, strings.HasSuffix(docker.Log, "\n")
	}
	return "", record, true
}
