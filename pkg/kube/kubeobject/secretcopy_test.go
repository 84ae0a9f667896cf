package kubeobject

import (
	"archive/zip"
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"encoding/base64"
	"encoding/json"
	"io"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func secret(password, annotation string) map[string]any {
	return map[string]any{
		"metadata": map[string]any{"annotations": map[string]any{"example.com/note": annotation}},
		"data":     map[string]any{"password": base64.StdEncoding.EncodeToString([]byte(password)), "replicas": "MQ=="},
	}
}

// encodings returns the ways in which tools store a text in an annotation.
func encodings(t *testing.T) map[string]func(string) string {
	packed := func(open func(io.Writer) (io.Writer, io.Closer)) func(string) string {
		return func(text string) string {
			var b bytes.Buffer
			w, c := open(&b)
			_, err := io.WriteString(w, text)
			kit.Must(t, err, c.Close())
			return base64.StdEncoding.EncodeToString(b.Bytes())
		}
	}
	return map[string]func(string) string{
		"plain":      func(text string) string { return text },
		"base64":     func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) },
		"base64 URL": func(text string) string { return base64.RawURLEncoding.EncodeToString([]byte(text)) },
		"gzip":       packed(func(b io.Writer) (io.Writer, io.Closer) { w := gzip.NewWriter(b); return w, w }),
		"zlib":       packed(func(b io.Writer) (io.Writer, io.Closer) { w := zlib.NewWriter(b); return w, w }),
		"zip": packed(func(b io.Writer) (io.Writer, io.Closer) {
			archive := zip.NewWriter(b)
			w, err := archive.Create("original")
			kit.Must(t, err)
			return w, archive
		}),
	}
}

// Each form of a copy is found in each encoding (I10), and other annotations stay visible.
func TestAnnotationsWithSecretData(t *testing.T) {
	t.Parallel()
	const password = "a \"long\" <password>\n"
	quoted, err := json.Marshal(password)
	kit.Must(t, err)
	for text, isCopy := range map[string]bool{
		password: true,
		"postgres://shop:a%20%22long%22%20%3Cpassword%3E@db":        true,
		"postgres://shop:" + strings.TrimSpace(password) + "@db":    true,
		`{"values":{"pw":` + string(quoted) + `}}`:                  true,
		"pw=" + base64.StdEncoding.EncodeToString([]byte(password)): true,
		`{"stringData":{"password":"an earlier one"}}`:              true,
		`{"original":"{\"data\":{\"password\":\"b2xk\"}}"}`:         true,
		"kind: Secret\ndata:\n  password: b2xk\n":                   true,
		"- type: test\n  path: /data/password\n  value: b2xk\n":     true,
		"1":                              true,
		"team 1 owns the data: ask them": false,
		`{"metadata":{"rotate":"30d"}}`:  false,
		"secret/data/shop":               false,
	} {
		for name, encode := range encodings(t) {
			if got := AnnotationsWithSecretData(secret(password, encode(text)))["example.com/note"]; got != isCopy {
				t.Errorf("%q as %s: %t", text, name, got)
			}
		}
	}
	if !AnnotationsWithSecretData(secret("the new one", "it was: the old one"), secret("the old one", ""))["example.com/note"] {
		t.Error("a value of the other version is not found")
	}
}
