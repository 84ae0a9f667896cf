package wrapping

import (
	"bytes"
	"fmt"
	"io"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
)

// convertedSample is the number of bytes that are searched for the traces of a conversion.
const convertedSample = 8 << 20

// Converted returns an error with the cause if a file that cannot be opened was treated as text, which has lost bytes.
// Otherwise it returns nil.
func Converted(name string, file io.Reader) error {
	in := &lookahead{source: file}
	cause := conversion(in.peek(convertedSample))
	if cause == "" {
		return nil
	}
	return hint.New(fmt.Errorf("%w: %s: %s", ErrCorrupt, name, cause),
		"this cannot be undone: copy the original again as a binary file, for example with scp or kubectl cp, or in base64")
}

func conversion(head []byte) string {
	const replacement = "\ufffd"
	magic := boltfile.Magic()
	head = bytes.TrimPrefix(head, []byte("\ufeff"))
	switch {
	case bytes.HasPrefix(head, []byte(utf16Mark)) && isMostlyZero(head):
		return `it was converted to UTF-16 text, as by ">" in Windows PowerShell`
	case hasMagic(head, replacement), hasMagic(head, "??\f?"), prefix("\x1f"+replacement+"\x08", "("+replacement+"/"+replacement)(head):
		return "it was decoded as text, and bytes that are not valid UTF-8 were replaced, as by a log or by Ansible's stdout"
	case hasMagic(head, string([]rune{rune(magic[0]), rune(magic[1])})):
		return "it was converted from Latin-1 to UTF-8 text"
	case bytes.HasPrefix(head, append([]byte{4}, magic...)):
		return "its zero bytes (NUL) were removed, as by $(…) in a shell"
	case !bytes.Contains(head, []byte("\r")) && hasEarlyPage(head):
		return `its carriage returns were removed, as by tr -d '\r'`
	case !bytes.Contains(head, []byte(crlf)) && hasEarlyPage(head):
		return "bytes are missing inside it, probably carriage returns that dos2unix, Git, or FTP in text mode has removed"
	}
	return ""
}

// isMostlyZero reports whether head has as many zero bytes as UTF-16 that was made from single bytes.
func isMostlyZero(head []byte) bool { return bytes.Count(head, []byte{0}) > len(head)/8 }

// hasMagic reports whether head begins with the header of page 0, and has text in place of the magic number.
func hasMagic(head []byte, text string) bool {
	const header = "\x00\x00\x00\x00\x00\x00\x00\x00\x04\x00\x00\x00\x00\x00\x00\x00"
	return bytes.HasPrefix(head, []byte(header+text))
}

// hasEarlyPage reports whether a page begins a little too early. In a file that was only cut
// short, all pages are in their places.
func hasEarlyPage(b []byte) bool {
	head, err := boltfile.ReadHead(b)
	if err != nil {
		return false
	}

	size := int(head.PageSize)
	for offset := 2 * size; offset < len(b); offset += size {
		if boltfile.IsPageAt(b[offset:], int64(offset)) {
			continue
		}
		for early := offset - 1; early > offset-size/8; early-- {
			if boltfile.IsPageAt(b[early:], int64(offset)) {
				return true
			}
		}
	}
	return false
}
