package archivecmd

import (
	"encoding/base64"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

func TestRate(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]int64{
		"": 0, "500": 500 << 10, "0.5MiB": 1 << 19, "2MiB": 2 << 20, "2MiB/s": 2 << 20, "10MB": 10_000_000, "1 GiB": 1 << 30, "1.5": 1536,
		"0": -1, "-5": -1, "none": -1, "5Mbit": -1, "2 bananas": -1, "1e99": -1, "NaN": -1, "Inf": -1, "100B": -1, "99999999EiB": -1,
	} {
		switch got, err := rate(text); {
		case want < 0 && output.HintOf(err) == "":
			t.Errorf("%q: %d, %v", text, got, err)
		case want >= 0 && (err != nil || got != want):
			t.Errorf("%q: %d, not %d, %v", text, got, want, err)
		}
	}
}

// TestCustomerKey reads a key from files in several encodings, and from the environment variable.
//
// Not parallel: it changes the environment.
func TestCustomerKey(t *testing.T) {
	key := strings.Repeat("k\n", 16)
	text := base64.StdEncoding.EncodeToString([]byte(key))
	file := filepath.Join(t.TempDir(), "sse-c.key")
	for name, content := range map[string]string{"bytes": key, "base64": text + "\n", "PowerShell": "\xff\xfe" + strings.Join(strings.Split(text+"\r\n", ""), "\x00") + "\x00"} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if got, err := (&Access{CustomerKeyFile: file}).CustomerKey(); string(got) != key {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
	t.Setenv(CustomerKeyVariable, text)
	if got, err := (&Access{}).CustomerKey(); string(got) != key {
		t.Errorf("in the variable: %q, %v", got, err)
	}
	if _, err := (&Access{CustomerKeyFile: filepath.Join(t.TempDir(), "none")}).CustomerKey(); output.HintOf(err) == "" {
		t.Errorf("without a file: %v", err)
	}
}

// TestWriting checks that flags have priority over environment variables, that both are passed on, and that
// they are refused for a directory.
//
// Not parallel: it changes the environment.
func TestWriting(t *testing.T) {
	t.Setenv(SSEVariable, "AES256")
	t.Setenv(limitVariable, "500")
	a := Access{Writing: Writing{SSE: "aws:kms", SSEKeyID: "mine"}}
	if got, want := a.Arguments(), []string{"--sse", "aws:kms", "--sse-kms-key-id", "mine", "--limit-upload", "500"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
	o, err := a.store("s3://backups/prod")
	if err != nil || o.Encryption.Kind != "aws:kms" || o.Encryption.KeyID != "mine" || o.UploadLimit != 500<<10 {
		t.Errorf("%+v, %v", o, err)
	}
	if _, err := a.store(t.TempDir()); err == nil {
		t.Error("--sse is accepted for a directory")
	}
	if _, err := (&Access{}).store(t.TempDir()); err != nil {
		t.Errorf("variables must be ignored for a directory: %v", err)
	}
}
