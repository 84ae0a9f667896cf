package wrapping

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"regexp"
	"slices"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
)

const (
	minBase64Line = 40       // shorter words are taken for text
	base64Sample  = 16 << 10 // number of characters that are decoded to recognize the content
)

var base64Word = regexp.MustCompile(fmt.Sprintf(`[A-Za-z0-9+/]{%d}`, minBase64Line))

func isBase64(c byte) bool {
	letter := c|0x20 >= 'a' && c|0x20 <= 'z'
	return letter || (c >= '/' && c <= '9') || c == '+'
}

func isSpace(c byte) bool { return c == ' ' || c == '\n' || c == '\r' || c == '\t' }

// appendBase64 appends the characters of base64 with which text begins to digits, without white space. It also returns the
// number of bytes that it has used.
func appendBase64(digits, text []byte) (_ []byte, used int) {
	for i, c := range text {
		switch {
		case isBase64(c):
			digits = append(digits, c)
		case !isSpace(c):
			return digits, i
		}
	}
	return digits, len(text)
}

// decodeBase64 decodes digits, which lack the padding.
func decodeBase64(digits []byte) []byte {
	if len(digits)%4 == 1 { // too few bits for a byte
		digits = digits[:len(digits)-1]
	}
	decoded, _ := base64.RawStdEncoding.AppendDecode(nil, digits) // all characters are valid
	return decoded
}

// sample decodes the beginning of text.
func sample(text []byte) []byte {
	digits, _ := appendBase64(nil, text[:min(len(text), base64Sample)])
	return decodeBase64(digits)
}

// findBase64 returns where a known format in base64 begins: at once, after a banner, or as a value in YAML or JSON.
func findBase64(head []byte) (start int, found bool) {
	text := head[:textLength(head)]
	for start < min(len(text), MaxTextBeforeBase64+1) {
		word := slices.IndexFunc(text[start:], func(c byte) bool { return !isBase64(c) })
		if word < 0 {
			word = len(text) - start
		}
		if word >= minBase64Line && isKnown(sample(text[start:]), start == 0) {
			return start, true
		}
		start += word + 1
	}
	return 0, false
}

// isKnown reports whether decoded begins with a known format, which may be base64 again. Weak signatures only count if weak is set.
func isKnown(decoded []byte, weak bool) bool {
	if len(decoded) < minBase64Line/2 {
		return false
	}
	if _, found := bySignature(decoded, signatures()); found {
		return true
	}
	if _, found := bySignature(decoded, weakSignatures()); found && weak {
		return true
	}
	if _, err := boltfile.ReadHead(decoded); err == nil {
		return true
	}
	return textBefore(&lookahead{source: bytes.NewReader(decoded)}) > 0 || isKnown(sample(decoded), weak)
}

func base64Layer(start int) layer {
	filter := `tr -d ' \t\r' | base64 -d`
	if start > 0 {
		filter = skipFilter(start) + " | " + filter
	}
	return layer{name: "base64", filter: filter, open: func(r *Reader, in *lookahead) (io.Reader, error) {
		in.skip(start)
		return &fromBase64{owner: r, in: in, outer: slices.Clone(r.layers), first: sample(in.peek(base64Sample))}, nil
	}}
}

// fromBase64 decodes up to the padding, or up to the first other character that is not white space.
type fromBase64 struct {
	owner   *Reader
	in      *lookahead
	outer   []layer // around the base64
	first   []byte  // the beginning of the content
	digits  []byte  // not decoded yet
	decoded []byte  // not returned yet
	err     error   // once the base64 has ended
}

func (b *fromBase64) Read(p []byte) (int, error) {
	for len(b.decoded) == 0 && b.err == nil {
		b.decodeMore()
	}
	if len(b.decoded) == 0 {
		return 0, b.err
	}

	n := copy(p, b.decoded)
	b.decoded = b.decoded[n:]
	return n, nil
}

func (b *fromBase64) decodeMore() {
	var used int
	b.digits, used = appendBase64(b.digits, b.in.peek(headSize))
	b.in.skip(used)
	if used < headSize {
		b.decoded = decodeBase64(b.digits)
		b.err = b.finish()
		return
	}

	complete := len(b.digits) &^ 3
	b.decoded = decodeBase64(b.digits[:complete])
	b.digits = append(b.digits[:0], b.digits[complete:]...)
}

// finish reads the text after the base64. It returns io.EOF unless that has another file. An annotation of kubectl apply
// repeats the same one.
func (b *fromBase64) finish() error {
	rest := b.in.peek(headSize)
	if start, found := findBase64(rest); found && !sameBeginning(sample(rest[start:]), b.first) {
		return hint.New(fmt.Errorf("%w: %s has several files in base64", ErrWrongFile, b.owner.name), "give a file with only one of them")
	}
	if word := base64Word.FindIndex(rest); word != nil && !sameBeginning(sample(rest[word[0]:]), b.first) {
		b.owner.inPieces = hint.New(fmt.Errorf("%w as it is: %s has several pieces of base64, and the first one is not a complete snapshot", ErrWrongFile, b.owner.name),
			"%s", b.joinPieces(rest))
	}
	if _, err := io.CopyN(io.Discard, b.in, MaxExtra); err != nil {
		return err
	}
	return io.EOF
}

// joinPieces returns the advice for a file with several pieces. rest is the text after the first one.
func (b *fromBase64) joinPieces(rest []byte) string {
	if !bytes.Contains(rest, []byte(`"blob":`)) {
		return "decode all pieces of the snapshot into one file, and give that file"
	}
	const blobs = `sed -n 's/.*"blob": *"\([^"]*\)".*/\1/p' | base64 -d`
	return "it is an answer of etcd's HTTP gateway, so decode it: " + recipe(b.owner.name, b.outer, blobs, ".db")
}

func sameBeginning(a, b []byte) bool {
	n := min(len(a), len(b))
	return bytes.Equal(a[:n], b[:n])
}

// utf16Mark begins a file that Windows PowerShell has written with ">".
const utf16Mark = "\xff\xfe"

func utf16Decoder() *encoding.Decoder {
	return unicode.UTF16(unicode.LittleEndian, unicode.ExpectBOM).NewDecoder()
}

// isBase64InUTF16 reports whether head is UTF-16 with a known format in base64, which survives that conversion.
func isBase64InUTF16(head []byte) bool {
	if !bytes.HasPrefix(head, []byte(utf16Mark)) {
		return false
	}
	text, _ := utf16Decoder().Bytes(head) // invalid characters are replaced
	_, found := findBase64(text)
	return found
}

func utf16Layer() layer {
	return layer{name: "UTF-16", filter: "iconv -f UTF-16 -t UTF-8", open: func(_ *Reader, in *lookahead) (io.Reader, error) {
		return utf16Decoder().Reader(in), nil
	}}
}
