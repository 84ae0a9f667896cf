package notation

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// EncodeDocument returns the document as the content of a file.
func EncodeDocument(document any) ([]byte, error) {
	text, err := json.MarshalIndent(document, "", "  ")
	return append(text, '\n'), err
}

// KindOfDocument returns the kind of a document, or "" if it has none.
func KindOfDocument(text []byte) string {
	_, kind, _ := read(text)
	return kind
}

func read(text []byte) (apiVersion, kind string, err error) {
	var document struct{ APIVersion, Kind string }
	err = json.Unmarshal(text, &document)
	return document.APIVersion, document.Kind, err
}

// DecodeDocument decodes a document. It returns an error if the document has another apiVersion or kind. It also
// rejects unknown fields, because a later version may depend on them.
func DecodeDocument(text []byte, apiVersion, kind string, document any) error {
	if v, k, err := read(text); err == nil && (v != apiVersion || k != kind) {
		return fmt.Errorf("kind is %q and apiVersion %q, not %s and %s", k, v, kind, apiVersion)
	}
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	if err := d.Decode(document); err != nil {
		return err
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return errors.New("there is more data after the document")
	}
	return nil
}
