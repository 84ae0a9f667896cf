package arch

import (
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// sources returns the code and the tests of each package, by its directory.
func sources(t *testing.T) (code, tests map[string]string) {
	t.Helper()
	code, tests = map[string]string{}, map[string]string{}
	eachFile(t, ".go", func(file, text string) {
		dir := path.Dir(strings.TrimPrefix(filepath.ToSlash(file), "../../"))
		if strings.HasSuffix(file, "_test.go") {
			tests[dir] += text
		} else {
			code[dir] += text
		}
	})
	return code, tests
}

// namesIn returns the directory and the name of each `DIR.NAME` or `NAME` in the cell of a table. A name without a
// directory has the directory of the previous name, or dir if it is the first one.
func namesIn(cell, dir string) (names [][2]string) {
	for _, m := range regexp.MustCompile("`(?:([\\w/]+)\\.)?(\\w+)`").FindAllStringSubmatch(cell, -1) {
		if m[1] != "" {
			dir = m[1]
		}
		names = append(names, [2]string{dir, m[2]})
	}
	return names
}

// comparedSizes returns the constants of a package that have the form N << 10, 20 or 30, and are in a comparison.
func comparedSizes(code string) (names []string) {
	size := regexp.MustCompile(`(?m)^\s*(?:const )?(\w+)(?: \w+)? += \d+ << [123]0\b`)
	for _, m := range size.FindAllStringSubmatch(code, -1) {
		if regexp.MustCompile(` [<>]=? ` + m[1] + `\b| ` + m[1] + ` [<>]=? `).MatchString(code) {
			names = append(names, m[1])
		}
	}
	return names
}

// TestThresholds compares docs/dev/thresholds.md with the source.
func TestThresholds(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../docs/dev/thresholds.md")
	if err != nil {
		t.Fatal(err)
	}
	code, tests := sources(t)
	listed := map[[2]string]bool{}
	for _, row := range regexp.MustCompile("(?m)^\\| (`.*) \\|$").FindAllStringSubmatch(string(page), -1) {
		cells, dir := strings.Split(row[1], " | "), ""
		for _, name := range namesIn(cells[0], "") {
			listed[name], dir = true, name[0]
			declared := `(?m)^\s*(const )?` + name[1] + `(,? +[\w.]+)? += |^func (\(.*?\) )?` + name[1] + `\(`
			if !regexp.MustCompile(declared).MatchString(code[dir]) {
				t.Errorf("docs/dev/thresholds.md lists %s, which the directory %q does not declare", name[1], dir)
			}
		}
		named := namesIn(cells[len(cells)-1], dir)
		if len(named) == 0 {
			t.Errorf("docs/dev/thresholds.md has no test for %s", cells[0])
		}
		for _, name := range named {
			if !strings.Contains(tests[name[0]], "\nfunc "+name[1]+"(") {
				t.Errorf("docs/dev/thresholds.md names %s, which is not a test in %q", name[1], name[0])
			}
		}
	}
	for dir, text := range code {
		for _, name := range comparedSizes(text) {
			if !listed[[2]string{dir, name}] && !strings.HasPrefix(dir, "test/") {
				t.Errorf("test both sides of %s.%s, and add it to docs/dev/thresholds.md", dir, name)
			}
		}
	}
}
