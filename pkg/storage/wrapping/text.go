package wrapping

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/storage/boltfile"
)

// isText reports whether a message for a terminal can contain c, in any encoding.
func isText(c byte) bool {
	const escape = 0x1b
	return c >= ' ' || c == escape || (c >= '\a' && c <= '\r')
}

// textLength returns the number of bytes of text with which b begins.
func textLength(b []byte) int {
	if n := slices.IndexFunc(b, func(c byte) bool { return !isText(c) }); n >= 0 {
		return n
	}
	return len(b)
}

// textBefore returns the size of the text before a known format, or 0.
func textBefore(in *lookahead) int {
	head := in.peek(headSize)
	if textLength(head) > headSize/2 {
		head = in.peek(MaxText + headSize)
	}

	const signatureText = 512 // a format can begin with that much text: the name in a tar header
	end := textLength(head)
	known := signatures()
	for at := 1; at <= min(end, MaxText); at++ {
		if head[at-1] != '\n' && at < end-signatureText {
			continue
		}
		if _, found := bySignature(head[at:], known); found {
			return at
		}
	}
	return 0
}

func textLayer(size int) layer {
	return layer{name: "text", filter: skipFilter(size), open: func(r *Reader, in *lookahead) (io.Reader, error) {
		r.guess = fmt.Sprintf("%d bytes of text at its beginning", size)
		in.skip(size)
		return in, nil
	}}
}

// skipFilter returns the shell command that drops the first n bytes.
func skipFilter(n int) string { return fmt.Sprintf("tail -c +%d", n+1) }

const crlf = "\r\n"

// maxUndecided is the number of bytes of a database that are searched for a line feed without a carriage return. Each key
// begins with one, and no value is nearly as large.
const maxUndecided = 32 << 20

// orReturns returns the layer of a terminal if each line feed of in follows a carriage return, and otherwise l.
func orReturns(in *lookahead, l layer) layer {
	if l.isDatabase() && !databaseHasReturns(in) {
		return l
	}
	if !l.isDatabase() && !fileHasReturns(in, l) {
		return l
	}
	return layer{name: "terminal", filter: `perl -pe 's/\r\n/\n/'`, open: func(r *Reader, in *lookahead) (io.Reader, error) {
		r.guess = "carriage returns, as a terminal adds them (ssh -t, kubectl exec -t, docker exec -t)"
		return &withoutReturns{in}, nil
	}}
}

func hasBareLineFeed(b []byte) bool {
	return bytes.Count(b, []byte("\n")) > bytes.Count(b, []byte(crlf))
}

// databaseHasReturns reports whether a terminal has changed the pages of the database in in.
func databaseHasReturns(in *lookahead) bool {
	head, err := boltfile.ReadHead(in.peek(headSize))
	if err != nil {
		return fileHasReturns(in, layer{})
	}
	unchanged := 0
	if head.BothValid {
		unchanged = int(2 * head.PageSize)
	}

	limit := int(min(head.Size, maxUndecided))
	for n := headSize; ; n *= 2 {
		b := in.peek(min(n, limit))
		if hasBareLineFeed(b) {
			return false
		}
		if len(b) < n || n >= limit {
			return bytes.Contains(b[min(unchanged, len(b)):], []byte(crlf))
		}
	}
}

// fileHasReturns reports whether a terminal has changed in, which has the format l.
func fileHasReturns(in *lookahead, l layer) bool {
	head := in.peek(headSize)
	if !bytes.Contains(head, []byte(crlf)) {
		return false
	}
	if len(head) == headSize {
		return !hasBareLineFeed(head)
	}

	end := len(head) // text after the file need not have passed through the terminal
	for end > 0 && (head[end-1] == 0 || isText(head[end-1])) {
		end--
	}
	return !hasBareLineFeed(head[:end]) && !decodes(head, l)
}

// decodes reports whether file is intact in the format l. A small file can have carriage returns before all line feeds by chance.
func decodes(file []byte, l layer) bool {
	if l.open == nil {
		return false
	}
	trial := new(Reader)
	defer trial.Close()
	content, err := l.open(trial, &lookahead{source: bytes.NewReader(file)})
	if err != nil {
		return false
	}

	trial.layers = append(trial.layers, l)
	_, err = io.Copy(io.Discard, io.LimitReader(content, MaxExtra))
	return err == nil && trial.guess == ""
}

// withoutReturns removes one carriage return before each line feed.
type withoutReturns struct{ in *lookahead }

func (w *withoutReturns) Read(p []byte) (int, error) {
	b := w.in.peek(len(p) + 1)
	if len(b) == 0 {
		return 0, w.in.err
	}

	n := 0
	used := min(len(b), len(p))
	for i, c := range b[:used] {
		if c == '\r' && i+1 < len(b) && b[i+1] == '\n' {
			continue
		}
		p[n] = c
		n++
	}

	w.in.skip(used)
	return n, nil
}
