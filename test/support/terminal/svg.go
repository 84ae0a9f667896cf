package terminal

import (
	"fmt"
	"html"
	"strings"
)

// Prompt begins a row with a command.
const Prompt = "$ "

// The sizes in a picture, in pixels.
const (
	fontSize   = 15
	cellWidth  = 9 // 0.6 of fontSize, as in common monospaced fonts
	cellHeight = 20
	margin     = 20
)

// SVG returns a picture of the screen, with a title for screen readers. It highlights the commands.
func (s Screen) SVG(title string) string {
	width := Width*cellWidth + 2*margin
	height := len(s)*cellHeight + 2*margin
	var svg strings.Builder
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" role="img" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d">
<title>%s</title>
<style>
text { font: %dpx Menlo, Consolas, "DejaVu Sans Mono", monospace; white-space: pre; fill: #d8dee9 }
.command { fill: #8fd694; font-weight: bold }
</style>
<rect width="100%%" height="100%%" rx="8" fill="#1b2028"/>
`, width, height, html.EscapeString(title), fontSize)
	for i, r := range s {
		text := strings.Join(r.cells, "")
		if text == "" {
			continue
		}
		class := ""
		if strings.HasPrefix(text, Prompt) {
			class = ` class="command"`
		}
		baseline := margin + i*cellHeight + fontSize
		fmt.Fprintf(&svg, `<text x="%d" y="%d" xml:space="preserve"%s>%s</text>`+"\n", margin, baseline, class, html.EscapeString(text))
	}
	svg.WriteString("</svg>\n")
	return svg.String()
}
