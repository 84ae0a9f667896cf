package output

import "io"

// Mask hides secrets.
type Mask interface {
	// Hide returns a text without secrets.
	Hide(text []byte) []byte
	// HideInJSON returns JSON without secrets in its free text. Names, paths and URLs stay exact.
	HideInJSON(document []byte) []byte
	// Publish declares that the names, paths and URLs in the JSON of a value are not secret.
	Publish(value any)
}

// Masked returns streams that hide secrets. Out writes data unchanged: only text written to its [Words] is masked.
// Writes to ErrOut never fail, so that a hook or an ssh whose messages are lost continues its work.
func Masked(s Streams, m Mask) Streams {
	s.Out = keep(s.Out, filter{w: s.Out, change: m.Hide, mask: m, data: true})
	s.ErrOut = keep(s.ErrOut, filter{w: s.ErrOut, change: m.Hide, mask: m, lossy: true})
	return s
}

// Filter returns a writer that changes each text before it writes it to w. If w is a terminal, the result
// is also recognized as one.
func Filter(w io.Writer, change func([]byte) []byte) io.Writer {
	return keep(w, filter{w: w, change: change})
}

// Words returns the writer for text that people read.
func Words(w io.Writer) io.Writer { return forData(w, false) }

// Data returns the writer for output that programs read. No mask changes it.
func Data(w io.Writer) io.Writer { return forData(w, true) }

func forData(w io.Writer, data bool) io.Writer {
	outer, ok := w.(filtered)
	if !ok {
		return w
	}
	f := outer.outermost()
	f.w = forData(f.w, data)
	f.data = data && f.mask != nil
	return keep(w, f)
}

// MaskOf returns the mask of a stream. If it has none, the result hides nothing.
func MaskOf(w io.Writer) Mask {
	outer, ok := w.(filtered)
	if !ok {
		return noMask{}
	}
	f := outer.outermost()
	if f.mask != nil {
		return f.mask
	}
	return MaskOf(f.w)
}

type noMask struct{}

func (noMask) Hide(text []byte) []byte           { return text }
func (noMask) HideInJSON(document []byte) []byte { return document }
func (noMask) Publish(any)                       {}

// filtered is a writer with at least one filter.
type filtered interface{ outermost() filter }

type filter struct {
	w      io.Writer
	change func([]byte) []byte
	mask   Mask // nil if change does not hide secrets
	data   bool // true: write unchanged
	lossy  bool // true: ignore the errors of w
}

func (f filter) outermost() filter { return f }

func (f filter) Write(p []byte) (int, error) {
	text := p
	if !f.data {
		text = f.change(p)
	}
	if _, err := f.w.Write(text); err != nil && !f.lossy {
		return 0, err
	}
	return len(p), nil
}

// keep returns f with the file descriptor of w, if there is one, so that callers can still get the size of
// the terminal.
func keep(w io.Writer, f filter) io.Writer {
	if file, ok := w.(descriptor); ok {
		return terminal{f, file}
	}
	return f
}

type terminal struct {
	filter
	descriptor
}
