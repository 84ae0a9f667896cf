package s3

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// unread lists settings that this package reads itself, because AWS's module for Go does not return them correctly. It
// also reads the settings below s3, and credential_process, because the module removes quotes and comments in a command.
var unread = []string{
	"aws_security_token", "sts_regional_endpoints", // the module does not know them
	keyID, secretKey, // the module does not name the missing half of a key
	"endpoint_url", "services", "ignore_configured_endpoint_urls", // see add
}

const (
	process   = "credential_process" // a program that prints credentials
	keyID     = "aws_access_key_id"
	secretKey = "aws_secret_access_key"
)

// file contains the settings and errors that this package finds in a file, by section. Sections are named as in
// AWS's module: without "profile", but with quotes.
type file struct {
	settings map[string]map[string]string // the unread settings, and those below s3 with names such as "s3.addressing_style"
	wrong    map[string]error             // the first line that the module would read differently than the aws command
}

// scan reads a file. It returns an error if the module would assign lines to the wrong section.
func scan(text []byte, credentials bool) (f file, err error) {
	f = file{map[string]map[string]string{}, map[string]error{}}
	if bytes.IndexByte(text, 0) >= 0 || !bytes.Equal(bounded.DecodeText(text), text) {
		return f, errors.New("it is not in UTF-8, or begins with a byte order mark")
	}

	lines := scanner{file: f, credentials: credentials, headings: map[string]string{}}
	for line := range strings.SplitSeq(strings.ReplaceAll(string(text), "\r\n", "\n"), "\n") {
		if err := lines.read(line); err != nil {
			return f, err
		}
	}

	for name, s := range f.settings {
		if (s[keyID] == "") != (s[secretKey] == "") && f.wrong[name] == nil {
			f.wrong[name] = hint.New(fmt.Errorf("%s or %s of the profile %s is missing", keyID, secretKey, name), "set both")
		}
	}
	return f, nil
}

// scanner fills a file line by line.
type scanner struct {
	file
	credentials bool              // it reads the credentials file, not the config file
	headings    map[string]string // the first heading of each section

	number  int    // of the current line, from 1
	section string // the current section; "": its settings are ignored
	parent  string // the last setting, if it has no value, so that indented settings belong to it
	indent  int    // indentation of parent
}

// read processes the next line.
func (s *scanner) read(line string) error {
	s.number++
	text := strings.TrimSpace(line)
	switch {
	case strings.Contains(text, "\r"):
		return fmt.Errorf("line %d contains a carriage return", s.number)
	case text == "" || text[0] == '#' || text[0] == ';':
		return nil
	case text[0] == '[':
		return s.beginSection(text)
	}
	s.readSetting(line)
	return nil
}

// beginSection processes a heading, which a comment may follow.
func (s *scanner) beginSection(text string) error {
	heading := strings.TrimSpace(text[:strings.IndexAny(text+"#", "#;")])
	if !strings.HasSuffix(heading, "]") || heading == "[DEFAULT]" {
		return fmt.Errorf("line %d: the section %s is not supported", s.number, text)
	}

	s.section = nameOf(heading[1:len(heading)-1], s.credentials)
	s.parent = ""
	switch {
	case s.section == "":
	case s.settings[s.section] == nil:
		s.settings[s.section] = map[string]string{}
		s.headings[s.section] = heading
	case s.headings[s.section] != heading:
		return fmt.Errorf("line %d: the section %s is also there as %s", s.number, heading, s.headings[s.section])
	}
	return nil
}

// readSetting processes a line of the form "name = value" or "name: value", and ignores other lines.
func (s *scanner) readSetting(line string) {
	separator := strings.IndexAny(line, "=:")
	if separator < 0 || s.section == "" {
		return
	}

	name := strings.ToLower(strings.TrimSpace(line[:separator]))
	value := strings.TrimSpace(line[separator+1:])
	uncommented := strings.TrimSpace(comment.ReplaceAllString(" "+value, ""))
	indent := len(line) - len(strings.TrimLeft(line, " \t"))
	unicodeIndent := len(line) - len(strings.TrimLeftFunc(line, unicode.IsSpace))

	switch {
	case s.parent != "" && unicodeIndent != indent:
		s.markWrong(name+" is indented by other characters than spaces and tabs", "replace them by spaces")
	case s.parent != "" && indent > s.indent:
		if s.parent == "s3" {
			s.settings[s.section]["s3."+name] = value
		}
		return
	case s.parent != "" && indent > 0:
		s.markWrong(name+" is indented like "+s.parent+" above it, and would be ignored",
			"begin each setting of a profile at the start of its line, and only indent those that belong to "+s.parent)
	case name == process:
		s.settings[s.section][name] = value
	case slices.Contains(unread, name):
		s.settings[s.section][name] = uncommented
	}

	s.parent = ""
	s.indent = indent
	if uncommented == "" {
		s.parent = name
	}
}

// markWrong records a problem of the current line, unless its section already has one.
func (s *scanner) markWrong(problem, advice string) {
	if s.wrong[s.section] == nil {
		s.wrong[s.section] = hint.New(fmt.Errorf("line %d: %s", s.number, problem), "%s", advice)
	}
}

// comment matches a comment after a value.
var comment = regexp.MustCompile(`[ \t][#;].*`)

// nameOf returns the name that AWS's module gives to a section, or "" if it ignores the section.
func nameOf(heading string, credentials bool) string {
	kind, name, _ := strings.Cut(strings.ReplaceAll(strings.TrimSpace(heading), "\t", " "), " ")
	name = strings.TrimSpace(name)
	switch {
	case credentials:
		return strings.TrimSpace(heading)
	case kind == "profile":
		return name
	case kind == "services" || kind == "sso-session":
		return kind + " " + name
	case kind == defaultProfile && name == "":
		return kind
	}
	return ""
}

// add adds the content of the credentials file, which comes before the config file. If a profile is in both, the module
// ignores its endpoints in the credentials file.
func (f file) add(credentials file) {
	maps.Copy(f.wrong, credentials.wrong)
	for name, settings := range credentials.settings {
		if f.settings[name] == nil {
			f.settings[name] = settings
			continue
		}
		maps.Copy(f.settings[name], settings)
		for _, ignored := range []string{"services", "ignore_configured_endpoint_urls"} {
			if settings[ignored] != "" {
				f.wrong[name] = hint.New(fmt.Errorf("%s of the profile %s would be ignored in the credentials file", ignored, name), "move it to the config file")
			}
		}
	}
}
