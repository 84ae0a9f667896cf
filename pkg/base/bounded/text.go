package bounded

import (
	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// DecodeText converts text to UTF-8 without a BOM.
func DecodeText(text []byte) []byte {
	withoutBOM := encoding.Nop
	switch { // UTF-16 without a BOM, recognized by a first character in ASCII
	case len(text) > 1 && text[0] != 0 && text[1] == 0:
		withoutBOM = unicode.UTF16(unicode.LittleEndian, unicode.IgnoreBOM)
	case len(text) > 1 && text[0] == 0 && text[1] != 0:
		withoutBOM = unicode.UTF16(unicode.BigEndian, unicode.IgnoreBOM)
	}
	decoded, _, err := transform.Bytes(unicode.BOMOverride(withoutBOM.NewDecoder()), text)
	if err != nil { // not a text: the caller's parser reports that
		return text
	}
	return decoded
}
