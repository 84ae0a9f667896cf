package cri

import (
	"encoding/json"
	"io"
	"os"
	"strings"

	"github.com/etcd-restore/etcd-restore/internal/logerror"
)

// maxLogTail is how many bytes of a log are read, from its end: a stack trace after the error must fit.
const maxLogTail = 64 << 10

// LastWords returns the error with which the program of an exited container ended, as the program has
// logged it. It returns "" if the container has not exited or its log contains no such error. The error is
// a single line of the log.
func (c Container) LastWords() string {
	if c.State != Exited || c.Log == "" {
		return ""
	}
	file, err := os.Open(c.Log)
	if err != nil {
		return ""
	}
	defer file.Close()
	if size, err := file.Seek(0, io.SeekEnd); err != nil || size > maxLogTail {
		_, _ = file.Seek(-maxLogTail, io.SeekEnd)
	} else {
		_, _ = file.Seek(0, io.SeekStart)
	}
	text, err := io.ReadAll(io.LimitReader(file, maxLogTail))
	if err != nil {
		return ""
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
	return logerror.Last(lines)
}
