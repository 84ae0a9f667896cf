package terminal

import (
	"encoding/xml"
	"slices"
	"strings"
	"testing"
)

func TestRender(t *testing.T) {
	long := strings.Repeat("x", Width+1)
	for output, want := range map[string]string{
		"10 %\r9":                       "90 %",
		"10 %\r\x1b[Kdone":              "done",
		"a\r\nb\r\nc\r\n\x1b[2A\x1b[Jd": "a\nd",
		"\x1b[1;31merror\x1b[0m":        "error",
		long + strings.Repeat("\n", 22): long + strings.Repeat("\n", 22),
		long + strings.Repeat("\n", 23): "x" + strings.Repeat("\n", 23),
	} {
		if got := Render(output).Visible().String(); got != want {
			t.Errorf("%q shows %q, want %q", output, got, want)
		}
	}
}

func TestSVGKeepsText(t *testing.T) {
	want := []string{Prompt + "a <b> && c", `  "indented"  …`}
	svg := Render(strings.Join(want, "\n")).SVG("<title>")
	var picture struct {
		Rows []string `xml:"text"`
	}
	if err := xml.Unmarshal([]byte(svg), &picture); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(picture.Rows, want) {
		t.Errorf("the picture shows %q, want %q", picture.Rows, want)
	}
}
