package disk

import (
	"os"
	"path"
	"strings"
)

// The usual paths of the tables. Mountinfo only exists on Linux.
const (
	Fstab     = "/etc/fstab"
	Mountinfo = "/proc/self/mountinfo"
)

// initMountinfo is the table of process 1.
const initMountinfo = "/proc/1/mountinfo"

// FstabEntry is a line of fstab.
type FstabEntry struct {
	Source  string
	Path    string   // the mount point
	Type    string   // "" if the line ends before it
	Options []string // nil if the line ends before them
}

// parseFstab returns the entries of a file in the format of fstab.
func parseFstab(file string) (entries []FstabEntry, err error) {
	lines, err := read(file)
	for _, fields := range lines {
		if len(fields) < 2 || strings.HasPrefix(fields[0], "#") {
			continue
		}

		e := FstabEntry{Source: unescape(fields[0]), Path: path.Clean(unescape(fields[1]))}
		if len(fields) > 2 {
			e.Type = fields[2]
		}
		if len(fields) > 3 {
			e.Options = strings.Split(fields[3], ",")
		}
		entries = append(entries, e)
	}
	return entries, err
}

// ParseMountinfo returns the mount points in a file in the format of mountinfo.
func ParseMountinfo(file string) (paths []string, err error) {
	const column = 4
	lines, err := readMountinfo(file)

	for _, fields := range lines {
		if len(fields) > column {
			paths = append(paths, path.Clean(unescape(fields[column])))
		}
	}
	return paths, err
}

// read returns the fields of each line of a file.
func read(file string) (lines [][]string, err error) {
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	for line := range strings.Lines(string(text)) {
		lines = append(lines, strings.Fields(line))
	}
	return lines, nil
}

// unescape replaces the octal codes that both tables have for white space, number signs and backslashes.
func unescape(field string) string { return octal.Replace(field) }

var octal = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\043`, "#", `\134`, `\`)

// readMountinfo returns the columns of each mount. Mountinfo is empty if this process has changed its root directory from
// a container's to the node's. It then reads the table of process 1.
func readMountinfo(file string) ([][]string, error) {
	lines, err := read(file)
	if file == Mountinfo && err == nil && len(lines) == 0 {
		return read(initMountinfo)
	}
	return lines, err
}
