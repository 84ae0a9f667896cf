package bounded

import (
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// DecodeText converts text that begins with a BOM to UTF-8 without one. It returns other text unchanged.
func DecodeText(text []byte) []byte {
	decoded, _, err := transform.Bytes(unicode.BOMOverride(transform.Nop), text)
	if err != nil { // not a text: the caller's parser reports that
		return text
	}
	return decoded
}
