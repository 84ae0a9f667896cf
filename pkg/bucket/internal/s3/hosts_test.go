package s3

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

// TestHosts checks which of Amazon's hosts would be used for a bucket and for a role. It sends no requests: the host
// is read from a presigned URL.
func TestHosts(t *testing.T) {
	t.Parallel()
	for config, want := range map[string][2]string{
		"region = eu-west-1":  {"backups.s3.eu-west-1.amazonaws.com", "sts.eu-west-1.amazonaws.com"},
		"region = xx-new-7":   {"backups.s3.xx-new-7.amazonaws.com", "sts.xx-new-7.amazonaws.com"},
		"region = cn-north-1": {"backups.s3.cn-north-1.amazonaws.com.cn", "sts.cn-north-1.amazonaws.com.cn"},
		"region = eu-west-1\nuse_dualstack_endpoint = true":                                   {"backups.s3.dualstack.eu-west-1.amazonaws.com", "sts.eu-west-1.api.aws"},
		"region = eu-west-1\nuse_fips_endpoint = true":                                        {"backups.s3-fips.eu-west-1.amazonaws.com", "sts-fips.eu-west-1.amazonaws.com"},
		"region = eu-west-1\ns3 =\n  use_accelerate_endpoint = true":                          {"backups.s3-accelerate.amazonaws.com", "sts.eu-west-1.amazonaws.com"},
		"region = eu-west-1\ns3 =\n  addressing_style = path":                                 {"s3.eu-west-1.amazonaws.com", "sts.eu-west-1.amazonaws.com"},
		"region = eu-west-1\nendpoint_url = http://x\nignore_configured_endpoint_urls = true": {"backups.s3.eu-west-1.amazonaws.com", "sts.eu-west-1.amazonaws.com"},
		"region = eu-west-1\nendpoint_url = https://s3.eu-west-2.amazonaws.com":               {"backups.s3.eu-west-2.amazonaws.com", "s3.eu-west-2.amazonaws.com"},
	} {
		file := filepath.Join(t.TempDir(), "config")
		if err := os.WriteFile(file, []byte("[default]\naws_access_key_id = a\naws_secret_access_key = b\n"+config+"\n[profile role]\nrole_arn = r\nsource_profile = default\n"+config), 0o600); err != nil {
			t.Fatal(err)
		}
		variables := map[string]string{"AWS_CONFIG_FILE": file, "HOME": filepath.Dir(file), "AWS_EC2_METADATA_DISABLED": "true"}
		getenv := func(name string) string { return variables[name] }
		b, err := open(t.Context(), "s3://backups", store.Options{Getenv: getenv})
		if err != nil {
			t.Fatalf("%s: %v", config, err)
		}
		link, err := b.(*bucket).client.PresignedGetObject(t.Context(), "backups", "a", time.Hour, nil)
		if err != nil || link.Host != want[0] {
			t.Errorf("%s: %v, want %s, %v", config, link, want[0], err)
		}
		variables["AWS_PROFILE"] = "role"
		var issuer host
		_, err = (&Credentials{Getenv: getenv, Client: &http.Client{Transport: &issuer}}).Retrieve()
		if err != nil || string(issuer) != want[1] {
			t.Errorf("%s: %s, want %s, %v", config, issuer, want[1], err)
		}
	}
}

// host answers like the service for roles, and stores the host of the request.
type host string

func (h *host) RoundTrip(r *http.Request) (*http.Response, error) {
	*h = host(r.URL.Host)
	const answer = "<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>a</AccessKeyId><SecretAccessKey>b</SecretAccessKey></Credentials></AssumeRoleResult></AssumeRoleResponse>"
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(answer))}, nil
}
