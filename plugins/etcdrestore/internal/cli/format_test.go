package cli

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"
)

// TestYAMLOfStrangeCharacters uses characters that Go does not know as printable, such as flags and new
// emojis.
func TestYAMLOfStrangeCharacters(t *testing.T) {
	t.Parallel()
	for _, want := range []string{"\U0001f3f4\U000e0067\U000e0062\U000e007f", "\U0001fae9", "\x1b[31m\u009b\x7f\u0085", "\u2028\ufeff"} {
		text, err := json.Marshal(want)
		if err != nil {
			t.Fatal(err)
		}
		var b bytes.Buffer
		if err := WriteYAML(&b, text); err != nil {
			t.Errorf("%+q: %v", want, err)
			continue
		}
		var got string
		if err := yaml.Unmarshal(b.Bytes(), &got); err != nil || got != want {
			t.Errorf("%+q became %+q, %v", want, got, err)
		}
		if strings.ContainsAny(b.String(), "\x1b\x7f\u009b") {
			t.Errorf("%+q is printed as %+q", want, b.String())
		}
	}
}
