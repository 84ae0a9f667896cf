// Package shell completes mvdan.cc/sh, with which other packages read shell scripts without running them.
package shell

import (
	"regexp"
	"strings"

	"mvdan.cc/sh/v3/expand"
	"mvdan.cc/sh/v3/syntax"
)

var escaped = regexp.MustCompile(`(?s)\\(.)`)

// Value returns the text on the right side of an assignment. Unlike expand.Literal, it removes backslashes outside quotes.
func Value(cfg *expand.Config, a *syntax.Assign) (string, error) {
	if a.Value == nil {
		return "", nil
	}

	var parts []syntax.WordPart
	for _, part := range a.Value.Parts {
		text, isText := part.(*syntax.Lit)
		if !isText || !strings.Contains(text.Value, `\`) {
			parts = append(parts, part)
			continue
		}
		// Only the text before the first backslash can be a ~ that the shell replaces.
		at := strings.Index(text.Value, `\`)
		parts = append(parts, &syntax.Lit{Value: text.Value[:at]}, &syntax.SglQuoted{Value: escaped.ReplaceAllString(text.Value[at:], "$1")})
	}
	return expand.Literal(cfg, &syntax.Word{Parts: parts})
}
