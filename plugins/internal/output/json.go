package output

import (
	"encoding/json"
	"io"
)

// Marshal returns the JSON of a value for a stream, without secrets in its free text. The caller writes it to
// [Data], because the mask for text would also change names, paths and URLs.
func Marshal(w io.Writer, value any) ([]byte, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return nil, err
	}
	return MaskOf(w).HideInJSON(text), nil
}

// WriteJSON prints a value as one line of JSON, without secrets in its free text.
func WriteJSON(w io.Writer, value any) error {
	text, err := Marshal(w, value)
	if err != nil {
		return err
	}
	_, err = Data(w).Write(append(CleanJSON(text), '\n'))
	return err
}

// Publish declares that the names, paths and URLs in the JSON of values are not secret. They then stay exact in all
// text on the streams of w, such as commands for the user.
func Publish(w io.Writer, values ...any) { MaskOf(w).Publish(values) }
