package logerror

import (
	"encoding/json"
	"io"
	"os"
	"strings"
)

// maxLogTail is how many bytes of a log are read, from its end: a stack trace after the error must fit.
const maxLogTail = 64 << 10

// OfContainer returns the last lines in the log file of a container, or nil if it cannot be read.
func OfContainer(path string) []string {
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	if size, err := file.Seek(0, io.SeekEnd); err != nil || size > maxLogTail {
		_, _ = file.Seek(-maxLogTail, io.SeekEnd)
	} else {
		_, _ = file.Seek(0, io.SeekStart)
	}
	text, err := io.ReadAll(io.LimitReader(file, maxLogTail))
	if err != nil {
		return nil
	}
	var lines []string
	for line := range strings.Lines(string(text)) {
		var docker struct{ Log string }
		if _, message, found := strings.Cut(line, " F "); found { // format of containerd and CRI-O: "TIME stderr F TEXT"
			line = message
		} else if json.Unmarshal([]byte(line), &docker) == nil {
			line = docker.Log
		}
		lines = append(lines, line)
	}
	return lines
}
