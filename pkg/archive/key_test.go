package archive_test

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

// TestKeysAsSaved reads both kinds of keys in the encodings and formats that editors and shells create.
func TestKeysAsSaved(t *testing.T) {
	t.Parallel()
	key, err := archive.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	wide := func(order binary.AppendByteOrder, text string) string {
		var b []byte
		for _, unit := range utf16.Encode([]rune(text)) {
			b = order.AppendUint16(b, unit)
		}
		return string(b)
	}
	for _, text := range []string{key.ReadingText(), key.WritingText()} {
		for name, saved := range map[string]string{
			"unchanged":             text,
			"by Notepad":            "\ufeff" + strings.ReplaceAll(text, "\n", "\r\n"),
			"by PowerShell":         wide(binary.LittleEndian, "\ufeff"+strings.ReplaceAll(text, "\n", "\r\n")),
			"UTF-16 big-endian":     wide(binary.BigEndian, "\ufeff"+text),
			"with spaces":           "\n\n  " + strings.ReplaceAll(text, "\n", " \t\u00a0\n  ") + "\n\n",
			"without final newline": strings.TrimSuffix(text, "\n"),
		} {
			if got, err := archive.ParseKey(strings.NewReader(saved)); err != nil || got.ReadingText() != key.ReadingText() && got.WritingText() != key.WritingText() {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}
