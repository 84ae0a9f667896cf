package awsconfig

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/internal/base/textencoding"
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

// file contains the settings and errors that this package finds in a file, by section. Names of sections are those of
// the module: without "profile", but with quotes.
type file struct {
	settings map[string]map[string]string // the unread settings, and those below s3 with names such as "s3.addressing_style"
	wrong    map[string]error             // the first line that the module would read differently than the aws command
}

// scan reads a file. It returns an error if the module would assign lines to the wrong section.
func scan(text []byte, credentials bool) (f file, err error) {
	f = file{map[string]map[string]string{}, map[string]error{}}
	if !bytes.Equal(textencoding.Decode(text), text) {
		return f, errors.New("it is not in UTF-8, or begins with a byte order mark")
	}
	section := ""
	headings := map[string]string{}
	parent, indent := "", 0 // name and indentation of the last setting without a value: others can follow below it
	for i, line := range strings.Split(strings.ReplaceAll(string(text), "\r\n", "\n"), "\n") {
		text := strings.TrimSpace(line)
		spaces := len(line) - len(strings.TrimLeft(line, " \t"))
		switch {
		case strings.Contains(text, "\r"):
			return f, fmt.Errorf("line %d contains a carriage return", i+1)
		case text == "" || text[0] == '#' || text[0] == ';':
			continue
		case text[0] == '[':
			heading := strings.TrimSpace(text[:strings.IndexAny(text+"#", "#;")])
			if !strings.HasSuffix(heading, "]") || heading == "[DEFAULT]" {
				return f, fmt.Errorf("line %d: the section %s is not supported", i+1, text)
			}
			section = nameOf(heading[1:len(heading)-1], credentials)
			parent = ""
			switch {
			case section == "":
			case f.settings[section] == nil:
				f.settings[section] = map[string]string{}
				headings[section] = heading
			case headings[section] != heading:
				return f, fmt.Errorf("line %d: the section %s is also there as %s", i+1, heading, headings[section])
			}
			continue
		}
		name, value, ok := strings.Cut(text, "=")
		if before, after, colon := strings.Cut(text, ":"); colon && len(before) < len(name) {
			name = before
			value = after
			ok = true
		}
		name = strings.ToLower(strings.TrimSpace(name))
		value = strings.TrimSpace(value)
		uncommented := strings.TrimSpace(comment.ReplaceAllString(" "+value, ""))
		problem := ""
		advice := ""
		switch {
		case !ok || section == "":
			continue
		case parent != "" && len(line)-len(strings.TrimLeftFunc(line, unicode.IsSpace)) != spaces:
			problem = "is indented by other characters than spaces and tabs"
			advice = "replace them by spaces"
		case parent != "" && spaces > indent:
			if parent == "s3" {
				f.settings[section]["s3."+name] = value
			}
			continue
		case parent != "" && spaces > 0:
			problem = "is indented like " + parent + " above it, and would be ignored"
			advice = "begin each setting of a profile at the start of its line, and only indent those that belong to " + parent
		case name == process:
			f.settings[section][name] = value
		case slices.Contains(unread, name):
			f.settings[section][name] = uncommented
		}
		if problem != "" && f.wrong[section] == nil {
			f.wrong[section] = hint.New(fmt.Errorf("line %d: %s %s", i+1, name, problem), "%s", advice)
		}
		parent = ""
		indent = spaces
		if uncommented == "" {
			parent = name
		}
	}
	for name, s := range f.settings {
		if (s[keyID] == "") != (s[secretKey] == "") && f.wrong[name] == nil {
			f.wrong[name] = hint.New(fmt.Errorf("%s or %s of the profile %s is missing", keyID, secretKey, name), "set both")
		}
	}
	return f, nil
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
