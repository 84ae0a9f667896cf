package archivecmd

import (
	"os"
	"strings"
	"testing"
)

// TestSettingsOfCopy checks which variables each side of a copy gets. It opens no store.
//
// Not parallel: it changes the environment.
func TestSettingsOfCopy(t *testing.T) {
	const source = "AWS_ENDPOINT_URL=http://from AWS_REGION=here AWS_ACCESS_KEY_ID=from AWS_SECRET_ACCESS_KEY=from AWS_SESSION_TOKEN=from " +
		"AWS_CONFIG_FILE=/missing AZURE_STORAGE_CONNECTION_STRING=AccountName=from;AccountKey=a2V5 ETCDCTL_SSE=aws:kms ETCDCTL_SSE_C_KEY=from.key"
	for name, tc := range map[string]struct{ from, to, given, wantFrom, wantTo string }{
		"no variables of its own": {
			"s3://a", "s3://b", "TO_AWS_ACCESS_KEY_ID= TO_AZURE_STORAGE_KEY=a2V5",
			"ETCDCTL_SSE= ETCDCTL_SSE_C_KEY=from.key", "AWS_ACCESS_KEY_ID=from AWS_SESSION_TOKEN=from ETCDCTL_SSE=aws:kms ETCDCTL_SSE_C_KEY=from.key",
		},
		"other keys": {
			"s3://a", "s3://b", "TO_AWS_ACCESS_KEY_ID=to",
			"AWS_ACCESS_KEY_ID=from", "AWS_ACCESS_KEY_ID=to AWS_SECRET_ACCESS_KEY= AWS_SESSION_TOKEN= AWS_ENDPOINT_URL_S3=http://from AWS_REGION=here",
		},
		"another endpoint": {
			"s3://a", "s3://b", "TO_AWS_ENDPOINT_URL=http://to AWS_EC2_METADATA_DISABLED=",
			"AWS_ENDPOINT_URL=http://from",
			"AWS_ENDPOINT_URL=http://to AWS_ENDPOINT_URL_S3= AWS_REGION= AWS_ACCESS_KEY_ID= AWS_EC2_METADATA_DISABLED=true ETCDCTL_SSE= ETCDCTL_SSE_C_KEY= AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull,
		},
		"a region of Amazon": {"s3://a", "s3://b", "TO_AWS_REGION=there", "", "AWS_REGION=there AWS_ENDPOINT_URL= AWS_ENDPOINT_URL_S3="},
		"a profile":          {"s3://a", "s3://b", "TO_AWS_PROFILE=to", "AWS_PROFILE=", "AWS_PROFILE=to AWS_CONFIG_FILE=/missing AWS_ACCESS_KEY_ID= AWS_ENDPOINT_URL_S3="},
		"a customer key":     {"s3://a", "s3://b", "TO_ETCDCTL_SSE_C_KEY=to.key", "ETCDCTL_SSE_C_KEY=from.key", "ETCDCTL_SSE_C_KEY=to.key AWS_ACCESS_KEY_ID=from"},
		"S3 to Azure":        {"s3://a", "azure://b", "", "ETCDCTL_SSE_C_KEY=from.key", "ETCDCTL_SSE= ETCDCTL_SSE_C_KEY="},
		"Azure to S3":        {"azure://a", "s3://b", "TO_AWS_ACCESS_KEY_ID=to", "ETCDCTL_SSE= ETCDCTL_SSE_C_KEY=", "ETCDCTL_SSE=aws:kms ETCDCTL_SSE_C_KEY=from.key"},
		"a token for Azure": {
			"azure://a", "azure://b", "TO_AZURE_STORAGE_SAS_TOKEN=to", "", "AZURE_STORAGE_ACCOUNT=from AZURE_STORAGE_CONNECTION_STRING= AZURE_STORAGE_SAS_TOKEN=to",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("HOME", t.TempDir())
			for variable := range strings.FieldsSeq(source + " AWS_PROFILE= " + tc.given) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			from, to := (&Access{}).forCopy(tc.from, tc.to)
			for access, want := range map[*Access]string{from: tc.wantFrom, to: tc.wantTo} {
				for variable := range strings.FieldsSeq(want) {
					if name, value, _ := strings.Cut(variable, "="); access.getenv(name) != value {
						t.Errorf("%s is %q, want %q; for the source: %t", name, access.getenv(name), value, access == from)
					}
				}
			}
		})
	}
}
