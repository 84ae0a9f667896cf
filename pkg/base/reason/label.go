package reason

import "regexp"

// Label puts a reason in front of a line for a log that people and programs read, as in "[store-denied] TEXT". It
// returns the text unchanged for Other.
func Label(code Code, text string) string {
	if code == Other {
		return text
	}
	return "[" + string(code) + "] " + text
}

// CutLabel is the inverse of Label. code is "" if the line has no label.
func CutLabel(line string) (code Code, text string) {
	label := labelForm.FindStringSubmatch(line)
	if label == nil {
		return "", line
	}
	return Code(label[1]), line[len(label[0]):]
}

var labelForm = regexp.MustCompile(`^\[([a-z-]+)\] `)
