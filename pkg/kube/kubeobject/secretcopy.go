package kubeobject

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

const (
	kubectl = "kubectl.kubernetes.io/last-applied-configuration"
	// minValue is the length from which a value is searched within other text. Shorter ones occur by chance.
	minValue = 4
	// maxUnpacked limits the bytes that are read from a compressed annotation. A longer one counts as a copy. So it is
	// masked.
	maxUnpacked = 4 << 20
)

// dataField matches the fields with the data in JSON and YAML, and in the paths of patches. It finds copies that are older
// than the current values.
var dataField = regexp.MustCompile(`(?m)(["\\](stringData|data)\\*"\s*:|^\s*(stringData|data):|/(stringData|data)/\S+["\s,]+"?value)`)

// AnnotationsWithSecretData returns the names of the annotations that contain data, in any of these versions of a Secret.
func AnnotationsWithSecretData(versions ...map[string]any) map[string]bool {
	var values []string
	for _, secret := range versions {
		values = append(values, valuesOf(secret)...)
	}

	copies := map[string]bool{}
	for _, secret := range versions {
		metadata, _ := secret["metadata"].(map[string]any)
		annotations, _ := metadata["annotations"].(map[string]any)
		for name, value := range annotations {
			if text, ok := value.(string); !ok || name == kubectl || isCopy(text, values) {
				copies[name] = true
			}
		}
	}
	return copies
}

// valuesOf returns the values of a Secret in the forms in which a copy may contain them.
func valuesOf(secret map[string]any) (forms []string) {
	for _, field := range []string{"data", "stringData"} {
		data, _ := secret[field].(map[string]any)
		for _, value := range data {
			stored, _ := value.(string)
			plain := stored
			if decoded, err := base64.StdEncoding.DecodeString(stored); err == nil && field == "data" {
				plain = string(decoded)
			}

			plain = strings.TrimSpace(plain)
			if plain == "" {
				continue
			}
			quoted, _ := json.Marshal(plain) // a string always has a JSON form
			forms = append(forms, plain, string(quoted[1:len(quoted)-1]), strings.TrimRight(stored, "="), url.QueryEscape(plain), url.PathEscape(plain), url.User(plain).String())
		}
	}

	slices.Sort(forms)
	return slices.Compact(forms)
}

func isCopy(text string, values []string) bool {
	for range 3 { // the longest chain in use is base64 of gzip of JSON
		contains := func(value string) bool {
			if len(value) < minValue { // it could be a part of the text by chance
				return text == value
			}
			return strings.Contains(text, value)
		}
		if len(text) > maxUnpacked || dataField.MatchString(text) || slices.ContainsFunc(values, contains) {
			return true
		}

		text = decodeLayer(text)
		if text == "" {
			break
		}
	}
	return false
}

// decodeLayer removes one layer of base64 or compression. It returns "" if the text has none.
func decodeLayer(text string) string {
	for _, encoding := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
		if decoded, err := encoding.DecodeString(strings.TrimRight(text, "=\n")); err == nil {
			return string(decoded)
		}
	}

	packed := strings.NewReader(text)
	var r io.Reader
	var err error
	switch {
	case strings.HasPrefix(text, "\x1f\x8b"):
		r, err = gzip.NewReader(packed)
	case strings.HasPrefix(text, "PK"):
		var archive *zip.Reader
		if archive, err = zip.NewReader(packed, packed.Size()); err != nil || len(archive.File) == 0 {
			return ""
		}
		r, err = archive.File[0].Open()
	default:
		r, err = zlib.NewReader(packed)
	}
	if err != nil {
		return ""
	}

	var unpacked bytes.Buffer
	_, _ = unpacked.ReadFrom(io.LimitReader(r, maxUnpacked+1)) // the part before an error is searched as well
	return unpacked.String()
}
