//go:build integration && linux

package limits

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/test/bench/fixture"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

type refusal struct {
	line  string
	limit bounded.Limit
	code  int
}

// check runs a command, and checks its exit code, and that its error has a hint and all of these texts.
func (r refusal) check(t *testing.T, dir, line string, texts ...string) {
	t.Helper()
	code, text := finish(t, command(t, dir, line))
	if code != r.code {
		t.Errorf("%s: exit code %d, want %d: %s", line, code, r.code, text)
	}
	for _, want := range append(texts, "hint: ") {
		if !strings.Contains(text, want) {
			t.Errorf("%s: %q is missing: %s", line, want, text)
		}
	}
}

func (r refusal) reason() string { return "larger than the limit of " + r.limit.String() }

// endless returns the URL of a server whose answers have a status, and never end.
func endless(t *testing.T, status int) string {
	t.Helper()
	spaces := []byte(strings.Repeat(" ", 1<<20))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// AWS's module closes the connection if the answer arrives before it has sent the whole request.
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("x-ms-request-id", "1")
		w.WriteHeader(status)
		for {
			if _, err := w.Write(spaces); err != nil {
				return
			}
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

const (
	s3      = "AWS_ENDPOINT_URL=$URL AWS_REGION=us-east-1 "
	s3Keys  = s3 + "AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b "
	azure   = "AZURE_STORAGE_ACCOUNT=account AZURE_STORAGE_SERVICE_ENDPOINT=$URL "
	webRole = s3 + "AWS_ENDPOINT_URL_STS=$URL AWS_ROLE_ARN=arn:aws:iam::123456789012:role/backup "
)

// TestFilesAboveTheirLimits gives each input a file that is one byte too large, and an endless device.
func TestFilesAboveTheirLimits(t *testing.T) {
	t.Parallel()
	snapshot := newSnapshot(t)
	url := endless(t, http.StatusForbidden)
	const save = "save new.db --endpoints https://127.0.0.1:1 "
	for name, r := range map[string]refusal{
		"archive key":   {s3Keys + "status s3://backups/prod --archive-key $FILE", bounded.ArchiveKey, 2},
		"CA":            {save + "--cacert $FILE", bounded.File, 1},
		"certificate":   {save + "--cert $FILE --key $FILE", bounded.File, 1},
		"SSE-C":         {s3Keys + "status s3://backups/prod --sse-c-key $FILE", bounded.Credential, 2},
		"AWS config":    {s3Keys + "AWS_CONFIG_FILE=$FILE status s3://backups/prod", bounded.File, 2},
		"AWS keys":      {s3 + "AWS_SHARED_CREDENTIALS_FILE=$FILE status s3://backups/prod", bounded.File, 2},
		"AWS CA":        {s3Keys + "AWS_CA_BUNDLE=$FILE status s3://backups/prod", bounded.File, 2},
		"AWS token":     {webRole + "AWS_WEB_IDENTITY_TOKEN_FILE=$FILE status s3://backups/prod", bounded.Credential, 2},
		"template":      {"kubectl get $SNAPSHOT namespaces -o go-template-file=$FILE", bounded.File, 2},
		"encryption":    {"kubectl get $SNAPSHOT secrets --encryption-provider-config $FILE", bounded.EncryptionConfig, 2},
		"kubeconfig":    {"kubectl status --kubeconfig $FILE", bounded.Kubeconfig, 2},
		"KUBECONFIG":    {"KUBECONFIG=$FILE kubectl status", bounded.Kubeconfig, 2},
		"CA of kubectl": {"kubectl status --server https://127.0.0.1:1 --token t --certificate-authority $FILE", bounded.File, 2},
		"hosts":         {"ETCD_RESTORE_HOSTS_FILE=$FILE kubectl hosts", bounded.File, 2},
		"Azure CA":      {azure + "AZURE_STORAGE_KEY=a2V5 REQUESTS_CA_BUNDLE=$FILE status azure://backups/prod", bounded.File, 2},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			large := filepath.Join(dir, "large")
			kit.Must(t, os.WriteFile(large, []byte(`{"apiVersion":`), 0o600), os.Truncate(large, int64(r.limit)+1))

			line := strings.NewReplacer("$SNAPSHOT", snapshot, "$URL", url).Replace(r.line)
			r.check(t, dir, strings.ReplaceAll(line, "$FILE", large), large, r.reason())
			r.check(t, dir, strings.ReplaceAll(line, "$FILE", "/dev/zero"), r.reason())
		})
	}
}

// TestPlansAboveTheLimit uses a file that begins like a plan, because the commands take any other one for a snapshot.
func TestPlansAboveTheLimit(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	plan := filepath.Join(dir, "plan.json")
	kit.Must(t, os.WriteFile(plan, []byte(`{"apiVersion":`), 0o600), os.Truncate(plan, int64(bounded.File)+1))

	r := refusal{limit: bounded.File, code: 2}
	for _, line := range []string{"kubectl restore plan.json --server https://127.0.0.1:1", "kubectl node restore plan.json --state-dir runs"} {
		r.check(t, dir, line, "plan.json", r.reason())
	}
}

// TestEndlessAnswers lets a store, its login service and an API server answer without an end.
func TestEndlessAnswers(t *testing.T) {
	t.Parallel()
	for name, r := range map[string]refusal{
		"S3":    {s3Keys + "status s3://backups/prod", bounded.Answer, 1},
		"STS":   {webRole + "AWS_WEB_IDENTITY_TOKEN_FILE=token status s3://backups/prod", bounded.Answer, 1},
		"Azure": {azure + "AZURE_STORAGE_KEY=a2V5 status azure://backups/prod", bounded.Answer, 1},
	} {
		for _, status := range []int{http.StatusOK, http.StatusInternalServerError} {
			t.Run(name+"/"+http.StatusText(status), func(t *testing.T) {
				t.Parallel()
				dir := t.TempDir()
				kit.Must(t, os.WriteFile(filepath.Join(dir, "token"), []byte("token"), 0o600))
				url := endless(t, status)
				r.check(t, dir, strings.ReplaceAll(r.line, "$URL", url), strings.TrimPrefix(url, "http://"), r.reason())
			})
		}
	}

	snapshot := newSnapshot(t)
	for name, c := range map[string]struct {
		line   string
		status int
	}{
		"discovery":       {"kubectl diff --live " + snapshot, http.StatusOK},
		"error":           {"kubectl status --statefulset etcd", http.StatusInternalServerError},
		"object":          {"kubectl status --statefulset etcd", http.StatusOK},
		"error of a list": {"kubectl save new.db", http.StatusBadRequest},
	} {
		t.Run("API server/"+name, func(t *testing.T) {
			t.Parallel()
			r := refusal{c.line + " --server " + endless(t, c.status), bounded.Answer, 1}
			r.check(t, t.TempDir(), r.line, r.reason())
		})
	}
}

// TestPipeAsFile checks that a flag can name a pipe, as with process substitution.
func TestPipeAsFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	pipe := filepath.Join(dir, "pipe")
	kit.Must(t, syscall.Mkfifo(pipe, 0o600))
	go func() { _ = os.WriteFile(pipe, []byte("from the pipe"), 0o600) }() // a failure shows in the output

	kit.Must(t, fixture.Write(filepath.Join(dir, "s.db"), fixture.Options{Keys: 10, Bytes: 10_000, Also: []fixture.Value{fixture.Lease(time.Now())}}))
	code, text := finish(t, command(t, dir, "kubectl get s.db leases -n kube-node-lease -o go-template-file=pipe"))
	if code != 0 || !strings.Contains(text, "from the pipe") {
		t.Errorf("exit code %d: %s", code, text)
	}
}
