package output

import (
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

// commandStart matches the beginning of a command in a text. Programs that can also be mentioned in a sentence,
// as in "kubeadm says", only match if an argument follows.
var commandStart = regexp.MustCompile(`^\(?(?:sudo )?(?:` + strings.Join([]string{
	`(?:chmod|chown|chronyc|cp|crictl|ctr|curl|df|dmesg|du|etcdctl-snapshot-x|etcdutl|findmnt|fuser|journalctl|kubectl-etcd_restore|ls|lsattr|lsblk|mkdir|mv|openssl|pkill|poweroff|printf|ps|rm|sed|ss|systemctl|ulimit|umask|vi|zstd)\b`,
	`(?:cat|cd|date|etcd|export|find|mount|sh|ssh|tail|tar|test|touch|kubectl|etcdctl) [^a-z (]`,
	`aws (?:configure|s3|s3api|sso)\b`,
	`az storage\b`,
	`etcdctl (?:alarm|auth|del|endpoint|get|member|put|snapshot|user)\b`,
	`(?:HELM_DRIVER=\w+ )?helm rollback\b`,
	`/\S+/kube(?:adm|ctl) (?:--|certs|config|init|kubeconfig|upgrade)`,
	`kubeadm (?:certs|config|init|join|kubeconfig|reset|token|upgrade)\b`,
	`kubectl (?:api-resources|apply|auth|config|create|delete|describe|edit|etcd-restore|exec|get|label|logs|patch|wait)\b`,
	`ssh [^ ]+@`,
	`(?:k3s|rke2) server --|k0s (?:restore|stop|token)\b|microk8s dbctl restore\b|oc (?:adm|patch)\b|snap (?:start|stop) k8s\b`,
	`(?:etcd-manager-ctl|grep|ip|talosctl) -|-E /usr/local/bin/`,
}, "|") + `)`)

// piece is a part of a text that must not be broken.
type piece struct {
	text   string
	pasted bool // a command, or flags with values, which users paste; a flag without a value may only be mentioned
}

// pieces splits a text into words, quoted strings, flags with their values, and whole commands, because a
// part of a command cannot be run.
func pieces(text string) (all []piece) {
	for words := quotedWords(text); len(words) > 0; {
		n := 1
		pasted := true
		switch {
		case commandStart.MatchString(strings.Join(words[:min(len(words), 4)], " ")):
			n = untilClause(words)
		case strings.HasPrefix(strings.TrimPrefix(words[0], "("), "--"):
			n = flags(words)
			pasted = n > 1 || strings.Contains(words[0], "=")
		default:
			pasted = false
		}
		all = append(all, piece{strings.Join(words[:n], " "), pasted})
		words = words[n:]
	}
	return all
}

// untilClause returns the number of words up to the end of the clause. A semicolon in a shell command also
// counts as the end.
func untilClause(words []string) int {
	for i, w := range words {
		if endsClause(w) {
			return i + 1
		}
	}
	return len(words)
}

// endsClause reports whether word ends a clause, or a text in parentheses.
func endsClause(word string) bool {
	return strings.ContainsAny(word[len(word)-1:], ";,:") || strings.Count(word, ")") > strings.Count(word, "(")
}

// flags returns the number of words that belong to the flags at the beginning of words, including their
// values.
func flags(words []string) (n int) {
	isFlag := func(word string) bool { return strings.HasPrefix(strings.TrimPrefix(word, "("), "--") }
	for n = 1; n < untilClause(words); n++ {
		isValue := isFlag(words[n-1]) && !strings.Contains(words[n-1], "=")
		if !isValue && !isFlag(words[n]) {
			break
		}
	}
	return n
}

// quotedWords splits a text at spaces, except in quotes and in $(...). An apostrophe within a word is not a
// quote.
func quotedWords(text string) (words []string) {
	var word strings.Builder
	var ends []rune // closing characters of the open quotes
	var before rune
	var escaped bool     // the previous character is a backslash that escapes this one
	var dollarQuote bool // in $'...', where a backslash escapes

	for _, r := range text {
		inside := len(ends) > 0
		literal := inside && !dollarQuote && ends[len(ends)-1] == '\''
		singleQuote := r == '\'' && !unicode.IsLetter(before) && !unicode.IsDigit(before)
		switch {
		case escaped:
			escaped = false
		case r == '\\' && !literal:
			escaped = true
		case inside && r == ends[len(ends)-1]:
			ends = ends[:len(ends)-1]
			dollarQuote = false
		case inside && ends[len(ends)-1] == '\'':
		case r == '(' && before == '$':
			ends = append(ends, ')')
		case singleQuote, r == '"':
			ends = append(ends, r)
			dollarQuote = before == '$'
		case !inside && unicode.IsSpace(r):
			if word.Len() > 0 {
				words = append(words, word.String())
			}
			word.Reset()
			before = r
			continue
		}
		word.WriteRune(r)
		before = r
	}

	if len(ends) > 0 { // without a closing character, it was not a quote
		return append(words, strings.Fields(word.String())...)
	}
	if word.Len() > 0 {
		words = append(words, word.String())
	}
	return words
}

// Wrap breaks a text into lines of at most width characters. A longer word or command gets its own line, so
// that it can be pasted.
func Wrap(s string, width int) []string { return wrap(s, width, width) }

// wrap is Wrap with different widths for the first line and the following ones.
func wrap(s string, first, next int) []string {
	lines := []string{""}
	var last piece
	width := first
	for _, p := range pieces(s) {
		line := &lines[len(lines)-1]
		switch {
		case *line == "":
			*line = p.text
		case utf8.RuneCountInString(*line)+1+utf8.RuneCountInString(p.text) <= width:
			*line += " " + p.text
		default:
			if last.pasted { // a shell would take the comma as part of the command
				*line = strings.TrimSuffix(*line, ",")
			}
			lines = append(lines, p.text)
			width = next
		}
		last = p
	}
	return lines
}
