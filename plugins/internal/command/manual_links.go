package command

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// repository is the URL of the files that are not topics.
const repository = "https://github.com/etcd-restore/etcd-restore/blob/main/"

// markup matches inline code, a link or image with its target or label, and the marks of bold text.
var markup = regexp.MustCompile("`[^`]*`" + `|!?\[((?:[^\[\]` + "`]|`[^`]*`" + `)+)\](?:\(([^)]*)\)|\[([^\]]+)\])|\*\*`)

// inline returns text without emphasis, and with each link followed by the way to its target.
func (p *page) inline(text string) string {
	return markup.ReplaceAllStringFunc(text, func(found string) string {
		m := markup.FindStringSubmatch(found)
		label, target, reference := m[1], m[2], m[3]
		switch {
		case found == "**":
			return ""
		case label == "":
			return found
		case reference != "":
			target = p.targets[reference]
		}
		if target == "" { // only brackets, as in [USER@][HOST]
			return found
		}
		return p.inline(label) + " [" + p.follow(target) + "]"
	})
}

// follow returns how a user at a terminal reaches the target of a link.
func (p *page) follow(target string) string {
	if strings.Contains(target, "://") {
		return target
	}
	file, anchor, _ := strings.Cut(target, "#")
	if file == "" {
		return fmt.Sprintf("see %q", p.topic.heading(anchor))
	}

	file = path.Join(path.Dir(string(p.topic)), file)
	if name, isCommand := strings.CutPrefix(file, "cli/"); isCommand {
		return "`" + strings.ReplaceAll(strings.TrimSuffix(name, ".md"), "_", " ") + " --help`"
	}
	to := Topic(file)
	if !slices.Contains(topics(), to) {
		return repository + path.Join("docs", path.Dir(string(p.topic)), target)
	}

	p.hasLinks = true
	if anchor == "" {
		return "help " + to.Name()
	}
	return fmt.Sprintf("help %s, %q", to.Name(), to.heading(anchor))
}

// notInAnchor matches the characters of a heading that GitHub leaves out of its anchor.
var notInAnchor = regexp.MustCompile(`[^\p{L}\p{N}_ -]`)

// heading returns the heading that has an anchor.
func (t Topic) heading(anchor string) string {
	for line := range strings.SplitSeq(t.source(), "\n") {
		marks, title, _ := strings.Cut(line, " ")
		own := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(title), ""), " ", "-")
		if strings.HasPrefix(marks, "#") && own == anchor {
			return title
		}
	}
	return anchor
}
