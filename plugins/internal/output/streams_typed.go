package output

import "io"

// DropTyped discards input that was typed before a question was printed.
func DropTyped(in io.Reader) {
	if f, ok := in.(descriptor); ok {
		dropTyped(int(f.Fd()))
	}
}
