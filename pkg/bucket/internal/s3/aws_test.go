package s3

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// recorded has settings in different styles, and what the aws command has read from them. testdata/record.py writes it.
const recorded = "testdata/aws.jsonl"

type recording struct {
	Config, Credentials string
	Env                 map[string]string
	Want                settings
}

type settings struct {
	Region, S3, STS, Style, CA, Identity string
	Accelerate, DualStack                bool
}

// refusals matches the errors for files that AWS's module for Go does not read like the aws command.
var refusals = regexp.MustCompile(`: line \d+|source_profile names|once as \[profile|is missing|only one credential type|\[services local\]`)

// TestAsAWS checks that settings have the same effect as for the aws command, or are refused.
func TestAsAWS(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile(recorded)
	kit.Must(t, err)

	home := t.TempDir()
	kit.Must(t, os.Mkdir(filepath.Join(home, ".aws"), 0o755), os.WriteFile(filepath.Join(home, "token"), nil, 0o600))
	for line := range bytes.Lines(text) {
		var r recording
		kit.Must(t, json.Unmarshal(bytes.ReplaceAll(line, []byte("HOMEDIR"), []byte(home)), &r), os.WriteFile(filepath.Join(home, ".aws/config"), []byte(r.Config), 0o600),
			os.WriteFile(filepath.Join(home, ".aws/credentials"), []byte(r.Credentials), 0o600))
		r.Env["HOME"], r.Env["AWS_EC2_METADATA_DISABLED"] = home, "true"
		got, err := readAll(t, func(name string) string { return r.Env[name] })
		if errors.Is(err, store.ErrSetting) && refusals.MatchString(err.Error()) {
			continue
		}
		if diff := cmp.Diff(r.Want, got); diff != "" {
			t.Errorf("%v, -want +got\n%sconfig:\n%s\ncredentials:\n%s\nenvironment: %v", err, diff, visible(r.Config), visible(r.Credentials), r.Env)
		}
	}
}

// visible replaces invisible characters.
func visible(text string) string {
	return strings.NewReplacer("\r\n", "<CR>\n", "\r", "<CR>\n", "\u00a0", "<NBSP>", "\t", "<TAB>", "\ufeff", "<BOM>").Replace(text)
}

func readAll(t *testing.T, getenv func(string) string) (settings, error) {
	c, err := readAWSConfig(getenv)
	if err != nil {
		return settings{}, err
	}
	s := settings{
		Region: c.Region(), S3: c.Endpoint("s3"), STS: c.Endpoint("sts"), Style: c.Style(), CA: c.CAFile(), DualStack: c.DualStackForS3(),
		Accelerate: strings.Contains(c.Host("us-east-1"), "accelerate"),
	}
	client := &http.Client{Transport: tokens{}}
	found, err := (&finder{c, client, client}).any(t.Context())
	if strings.Contains(found.AccessKeyID, ">") { // issued by tokens
		found.SecretAccessKey = ""
	}
	s.Identity = strings.TrimRight(found.AccessKeyID+"|"+found.SecretAccessKey+"|"+found.SessionToken, "|")
	return s, err
}

// tokens answers like STS, with a key ID that contains the role and the key ID of the request.
type tokens struct{}

func (tokens) RoundTrip(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return nil, err
	}
	form, err := url.ParseQuery(string(body))
	if err != nil {
		return nil, err
	}
	source := "web"
	if _, credential, signed := strings.Cut(r.Header.Get("Authorization"), "Credential="); signed {
		source, _, _ = strings.Cut(credential, "/")
	}
	session := form.Get("RoleSessionName")
	if strings.HasPrefix(session, "etcd-restore-") {
		session = ""
	}
	duration := form.Get("DurationSeconds")
	if duration == "3600" { // the default of the aws command, which does not send it
		duration = ""
	}
	answer := fmt.Sprintf("<%[1]sResponse><%[1]sResult><Credentials><AccessKeyId>%[2]s&gt;%[3]s,%[4]s,%[5]s,%[6]s</AccessKeyId><SecretAccessKey>-</SecretAccessKey></Credentials></%[1]sResult></%[1]sResponse>",
		form.Get("Action"), source, form.Get("RoleArn"), form.Get("ExternalId"), duration, session)
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(answer))}, nil
}
