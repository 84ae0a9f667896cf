package command

import (
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestRender(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("word ", 14)
	markdown := strings.Join([]string{
		"# Title", "",
		"**Start** with [`recover`](../recover.md), [its flags](../cli/kubectl_etcd-restore_recover.md),", "and `[a](b) **`.", "",
		"## Links", "",
		"- [here](#step-by-step), [there](../guarantees.md#archives)", "  and [roles](../rbac.yaml)", "1. ![A picture](../restore.svg)", "2. [Elsewhere][k]", "",
		"[k]: https://example.org/a", "",
		"```sh", "# a [comment](x)", "", "a  **", "```", "",
		"```sh", "cat <<END", "END", "```", "",
		"| A | B |", "|---|---|", "| one | two |", "",
		"| A | B |", "|---|---|", "| " + long + "`a b c d` | two |", "",
	}, "\n")
	want := strings.Join([]string{
		"Title", "=====", "",
		"Start with `recover` [help recover-guide], its flags", "[`kubectl etcd-restore recover --help`], and `[a](b) **`.", "",
		"Links", "-----", "",
		`- here [see "Step by step"], there [help guarantees, "Archives"] and roles`, "  [help rbac]",
		"1. A picture", "   [https://github.com/etcd-restore/etcd-restore/blob/main/docs/restore.svg]", "2. Elsewhere [https://example.org/a]", "",
		"    # a [comment](x)", "", "    a  **", "",
		"cat <<END", "END", "",
		"  A    B", "  one  two", "",
		"- A: " + strings.TrimSpace(long), "    `a b c d`", "  B: two", "",
		"To follow a link [help TOPIC]: x help TOPIC", "",
	}, "\n")
	if diff := cmp.Diff(want, render("runbooks/slow.md", markdown, "x")); diff != "" {
		t.Error(diff)
	}
}

// TestPages checks every page: its commands are unchanged, its prose fits, and its links lead to topics.
func TestPages(t *testing.T) {
	t.Parallel()
	blocks := regexp.MustCompile("(?ms)^```[^\n]*\n(.*?)\n```$")
	unbreakable := regexp.MustCompile("^[-\\d. ]*\\S*(`[^`]*`\\S*|https://\\S+)$")
	for _, topic := range topics() {
		if found, _ := findTopic(topic.Name()); found != topic {
			t.Errorf("%s has the name of %s", topic, found)
		}
		text := topic.Text("x")
		if !topic.IsPage() {
			if text != topic.source() {
				t.Errorf("%s is changed", topic)
			}
			continue
		}

		for _, m := range blocks.FindAllStringSubmatch(topic.source(), -1) {
			block := code(strings.Split(m[1], "\n"))
			if !strings.Contains(text, block) {
				t.Errorf("%s lacks\n%s", topic, block)
			}
			text = strings.Replace(text, block, "", 1)
		}
		for line := range strings.SplitSeq(text, "\n") {
			if width(line) > columns && !unbreakable.MatchString(line) {
				t.Errorf("%s is too wide: %s", topic, line)
			}
		}
		prose := regexp.MustCompile("`[^`]+`").ReplaceAllString(text, "code")
		if left := regexp.MustCompile("\\]\\(|\\*\\*|`|\\|---|\\[\\]").FindString(prose); left != "" {
			t.Errorf("%s still has the Markdown %q", topic, left)
		}
		for _, m := range regexp.MustCompile(`\[help ([a-z][^\],]*)`).FindAllStringSubmatch(text, -1) {
			if _, found := findTopic(m[1]); !found {
				t.Errorf("%s links to the unknown topic %s", topic, m[1])
			}
		}
	}
}
