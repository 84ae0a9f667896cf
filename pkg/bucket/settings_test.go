package bucket_test

import (
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/s3"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/s3test"
)

// onlyLoopback makes connections to other machines fail, also those to default endpoints. It resolves names below
// localhost without DNS.
func onlyLoopback() {
	transport := minio.DefaultTransport
	minio.DefaultTransport = func(secure bool) (*http.Transport, error) {
		t, err := transport(secure)
		t.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
			host, port, err := net.SplitHostPort(address)
			if strings.HasSuffix(host, "localhost") {
				address = "127.0.0.1:" + port
			} else if at, wrong := netip.ParseAddr(host); err != nil || wrong != nil || !at.IsLoopback() {
				return nil, fmt.Errorf("a test tried to connect to %s", address)
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		}
		return t, err
	}
}

// scenario is a combination of settings that AWS documents. The store accepts the access key KEY, and refuses the
// access key none.
type scenario struct {
	name, aws           string // aws: what the AWS CLI does
	variables           map[string]string
	config, credentials string // files in ~/.aws
	want                string // the end of what the store received: key, region, session token, host and path; or a part of the error
}

const (
	key  = "aws_access_key_id = KEY\naws_secret_access_key = SECRET\n"
	none = "aws_access_key_id = none\naws_secret_access_key = none\n"
)

func env(pairs ...string) map[string]string {
	m := map[string]string{}
	for i := 0; i < len(pairs); i += 2 {
		m[pairs[i]] = pairs[i+1]
	}
	return m
}

func scenarios() []scenario {
	role := "role_arn = arn:aws:iam::1:role/archiver\n"
	return []scenario{
		{
			"keys in variables", "come before all files",
			env("AWS_ACCESS_KEY_ID", "KEY", "AWS_SECRET_ACCESS_KEY", "SECRET"), "[default]\n" + none + role, "[default]\n" + none, "KEY us-east-1",
		},
		{"half a key", "partial credentials, an error", env("AWS_ACCESS_KEY_ID", "KEY"), "", "", "AWS_SECRET_ACCESS_KEY is missing"},
		{"a key in quotes", "not known to the store", env("AWS_ACCESS_KEY_ID", `"KEY"`, "AWS_SECRET_ACCESS_KEY", "SECRET"), "", "", "has quotes"},
		{"a region in quotes", "an error", env("AWS_REGION", "'eu-west-1'"), "[default]\n" + key, "", "region is 'eu-west-1', with the quotes"},
		{"quotes in a file", "kept, but removed by AWS's SDKs", nil, "[default]\nregion = 'eu-west-1'\n" + key, "", "KEY eu-west-1"},
		{"half a key in a file", "partial credentials, an error", nil, "", "[default]\naws_access_key_id = KEY\n", "aws_secret_access_key of the profile default is missing"},
		{
			"a session", "sends the token, too",
			env("AWS_ACCESS_KEY_ID", "KEY", "AWS_SECRET_ACCESS_KEY", "SECRET", "AWS_SESSION_TOKEN", "t0k3n"), "", "", "KEY us-east-1 t0k3n",
		},
		{"keys in the credentials file", "come before those in the config file", nil, "[default]\n" + none, "[default]\n" + key, "KEY us-east-1"},
		{"keys in the config file", "taken", nil, "[default]\n" + key + "aws_session_token = t0k3n", "", "KEY us-east-1 t0k3n"},
		{"an old name of the token", "still taken", nil, "[default]\n" + key + "aws_security_token = t0k3n", "", "KEY us-east-1 t0k3n"},
		{"a profile", "AWS_PROFILE chooses", env("AWS_PROFILE", "b c"), "[default]\n" + none + "[profile \"b c\"]\n" + key, "", "KEY us-east-1"},
		{"a profile in the credentials file", "has no prefix there", env("AWS_PROFILE", "backup"), "[backup]\n" + none, "[backup] # ours\n" + key, "KEY us-east-1"},
		{"a profile that is nowhere", "could not be found, an error", env("AWS_PROFILE", "prod"), "[profile other]\n" + key, "", `AWS_PROFILE names the profile "prod", which does not exist`},
		{"a profile with a dot", "inherits nothing", env("AWS_PROFILE", "a.b"), "[profile a]\n" + key + "[profile a.b]\nregion = us-east-1", "", "no credentials"},
		{"region", "the region of the profile", nil, "[default]\nregion = eu-west-1\n" + key, "", "KEY eu-west-1"},
		{"region in a variable", "AWS_REGION comes first", env("AWS_REGION", "eu-west-2", "AWS_DEFAULT_REGION", "eu-west-3"), "[default]\nregion = eu-west-1\n" + key, "", "KEY eu-west-2"},
		{"endpoint_url", "where all services are", env("AWS_ENDPOINT_URL_S3", ""), "[default]\nendpoint_url = STORE # ours\n" + key, "", "KEY us-east-1"},
		{
			"services", "come before endpoint_url", env("AWS_ENDPOINT_URL_S3", ""),
			"[default]\nservices = here\nendpoint_url = NOWHERE\n" + key + "[services here]\nsts =\n  endpoint_url = NOWHERE\ns3 =\n  endpoint_url = STORE\n", "", "KEY us-east-1",
		},
		{"services that are nowhere", "an error", env("AWS_ENDPOINT_URL_S3", ""), "[default]\nservices = here\n" + key, "", "[services here], which does not exist"},
		{"AWS_ENDPOINT_URL", "comes before the profile", env("AWS_ENDPOINT_URL_S3", "", "AWS_ENDPOINT_URL", "STORE"), "[default]\nendpoint_url = NOWHERE\n" + key, "", "KEY us-east-1"},
		{"a profile in two places", "combined", env("AWS_PROFILE", "b c"), "[profile 'b c']\nregion = eu-west-1\n", "[b c]\n" + key, "once as [profile 'b c']"},
		{"a section with two names", "the last one counts", nil, "[default]\nregion = eu-west-1\n[profile default]\n" + key, "", "line 3: the section [profile default] is also there as [default]"},
		{"a section for all others", "inherited", nil, "[DEFAULT]\nregion = eu-west-1\n[default]\n" + key, "", "line 1: the section [DEFAULT] is not supported"},
		{"a heading that does not end", "an error", nil, "[default]\n" + key + "[profile x\nregion = eu-west-1\n", "", "line 4: the section [profile x is not supported"},
		{"a byte order mark", "ignored", nil, "\ufeff[default]\n" + key, "", "it is not in UTF-8, or begins with a byte order mark"},
		{"lines of Windows", "the same", nil, "[default]\r\nregion = eu-west-1 \r\n\r\n" + strings.ReplaceAll(key, "\n", "\r\n"), "", "KEY eu-west-1"},
		{"comments", "part of the value, but removed by AWS's SDKs", nil, "[default] # ours\n; b\nregion = eu-west-1 # a\n" + key, "", "KEY eu-west-1"},
		{
			"endpoint_url in the credentials file", "as in the config file", env("AWS_ENDPOINT_URL_S3", ""),
			"[default]\nregion = eu-west-1\nendpoint_url = NOWHERE\n", "[default]\nendpoint_url = STORE\n" + key, "KEY eu-west-1",
		},
		{"services in the credentials file", "as in the config file", nil, "[default]\n" + key, "[default]\nservices = x\n", "services of the profile default would be ignored in the credentials file"},
		{"settings that are indented", "the same", nil, "[default]\n    region = eu-west-1\n    " + strings.Replace(key, "\n", "\n    ", 1), "", "KEY eu-west-1"},
		{
			"settings that are indented, also below s3", "the settings below s3 end with their indentation", env("AWS_ENDPOINT_URL_S3", ""),
			"[default]\n    region = us-east-1\n    s3 =\n        addressing_style = path\n    endpoint_url = STORE\n    " + strings.Replace(key, "\n", "\n    ", 1), "",
			"line 5: endpoint_url is indented like s3 above it, and would be ignored",
		},
		{"path", "the bucket comes behind it", env("AWS_ENDPOINT_URL_S3", "STORE/gw/s3/"), "[default]\n" + key, "", "KEY us-east-1 /gw/s3/backups/a"},
		{"addressing_style", "the bucket in the name of the host", env("AWS_ENDPOINT_URL_S3", "NAMED"), "[default]\ns3 =\n  addressing_style = virtual\n" + key, "", "KEY us-east-1 backups.localhost /a"},
		{"another addressing_style", "an error", nil, "[default]\ns3 =\n  addressing_style = host\n" + key, "", `must be auto, path or virtual, not "host"`},
		{"neither true nor false", "not heeded", env("AWS_USE_FIPS_ENDPOINT", "yes"), "[default]\n" + key, "", `use_fips_endpoint must be true or false, not "yes"`},
		{"use_fips_endpoint", "not with an endpoint of one's own, an error", nil, "[default]\nuse_fips_endpoint = true\n" + key, "", "use_fips_endpoint is for Amazon's own endpoints"},
		{
			"role_arn", "source_profile takes it on", env("AWS_PROFILE", "x"),
			"[profile x]\n" + role + "source_profile = y\nexternal_id = e\nrole_session_name = s\nduration_seconds = 900\n[profile y]\n" + key, "", "KEY us-east-1 role-e-s-900",
		},
		{
			"roles in a row", "one after the other", nil,
			"[default]\n" + role + "source_profile = y\n[profile y]\n" + role + "source_profile = z\n", "[z]\n" + key, "KEY us-east-1 role-role",
		},
		{"a role of its own keys", "taken on with these", nil, "[default]\n" + role + "source_profile = default\n" + key, "", "KEY us-east-1 role"},
		{"roles in a circle", "an infinite loop, an error", nil, "[default]\n" + role + "source_profile = y\n[profile y]\n" + role + "source_profile = default\n", "", `source_profile names the profile "default", which has no credentials`},
		{"a role without a source", "partial credentials, an error", nil, "[default]\n" + role, "", "needs source_profile"},
		{
			"a source_profile with settings that are indented", "the same", nil,
			"[default]\n" + role + "source_profile = y\n[profile y]\n  s3 =\n  " + strings.Replace(key, "\n", "\n  ", 1), "", "line 6: aws_access_key_id is indented like s3",
		},
		{"a process that prints something else", "an error", nil, "[default]\ncredential_process = echo SECRET\n", "", `credential_process of the profile "default": invalid character 'S' looking for beginning of value`},
		{"a role with unknown keys", "access denied", nil, "[default]\n" + role + "source_profile = y\n[profile y]\n" + none, "", "the role arn:aws:iam::1:role/archiver: operation error STS"},
		{"credential_source", "Environment, without keys there", nil, "[default]\n" + role + "credential_source = Environment\n", "", "AWS_ACCESS_KEY_ID is missing"},
		{"a role for a machine", "Ec2InstanceMetadata", env("AWS_EC2_METADATA_DISABLED", ""), "[default]\n" + role + "credential_source = Ec2InstanceMetadata\n", "", "KEY us-east-1 role-machine"},
		{
			"a role for a container", "EcsContainer", env("AWS_CONTAINER_CREDENTIALS_FULL_URI", "ISSUER/agent", "AWS_CONTAINER_AUTHORIZATION_TOKEN", "of-the-pod"),
			"[default]\n" + role + "credential_source = EcsContainer\n", "", "KEY us-east-1 role-agent",
		},
		{"mfa_serial", "asks for a code", nil, "[default]\n" + role + "source_profile = y\nmfa_serial = m\n[profile y]\n" + key, "", `mfa_serial of the profile "default" is not supported`},
		{"login_session", "of aws login", nil, "[default]\nlogin_session = arn\n", "", `login_session of the profile "default" is not supported`},
		{"a token of a pod", "before the keys of a profile", env("AWS_WEB_IDENTITY_TOKEN_FILE", "TOKEN", "AWS_ROLE_ARN", "r", "AWS_ROLE_SESSION_NAME", "s"), "", "[default]\n" + none, "KEY us-east-1 web-s"},
		{"a token without a role", "an error", env("AWS_WEB_IDENTITY_TOKEN_FILE", "TOKEN"), "", "", "AWS_ROLE_ARN is missing"},
		{"web_identity_token_file", "for the role of the profile", nil, "[default]\n" + role + "web_identity_token_file = TOKEN\n", "", "KEY us-east-1 web"},
		{"credential_process", "before keys in the same file", nil, "[default]\n" + none + "credential_process = PROCESS\n", "", "KEY us-east-1 process"},
		{"credential_process with quotes at both ends", "and a comment", nil, "[default]\ncredential_process = PROCESS \"a # b\"\n", "", "KEY us-east-1 process"},
		{"a process that fails", "an error", nil, "[default]\ncredential_process = echo locked >&2; exit 3\n", "", "exit status 3: locked"},
		{
			"single sign-on", "with the token that aws sso login has stored", nil,
			"[default]\nsso_session = corp\nsso_account_id = 1\nsso_role_name = r\n[sso-session corp]\nsso_region = us-east-1\nsso_start_url = https://x\n", "", "KEY us-east-1 sso",
		},
		{
			"single sign-on with an expired token", "renewed", nil,
			"[default]\nsso_session = expired\nsso_account_id = 1\nsso_role_name = r\n[sso-session expired]\nsso_region = us-east-1\nsso_start_url = https://x\n", "", "KEY us-east-1 sso",
		},
		{
			"single sign-on as it was", "with sso_start_url in the profile", nil,
			"[default]\nsso_start_url = corp\nsso_region = us-east-1\nsso_account_id = 1\nsso_role_name = r\n", "", "KEY us-east-1 sso",
		},
		{
			"single sign-on without a login", "aws sso login, an error", env("AWS_ACCESS_KEY_ID", ""),
			"[default]\nsso_session = x\nsso_account_id = 1\nsso_role_name = r\n[sso-session x]\nsso_region = us-east-1\n", "", `the login for the profile "default": failed to read cached SSO token`,
		},
		{"an agent beside a pod", "asked with its token", env("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "TOKEN", "AWS_CONTAINER_CREDENTIALS_FULL_URI", "ISSUER/agent"), "", "", "KEY us-east-1 agent"},
		{"an agent far away", "refused without https", env("AWS_CONTAINER_CREDENTIALS_FULL_URI", "http://agent.localhost/agent"), "", "", "must begin with https, or be on this machine"},
		{"a machine", "its role", env("AWS_EC2_METADATA_DISABLED", ""), "", "", "KEY us-east-1 machine"},
		{"a machine in a profile", "ec2_metadata_service_endpoint", env("AWS_EC2_METADATA_DISABLED", "", "AWS_EC2_METADATA_SERVICE_ENDPOINT", ""), "[default]\nec2_metadata_service_endpoint = ISSUER\n", "", "KEY us-east-1 machine"},
		{"a machine of IPv6", "another address, unless one is set", env("AWS_EC2_METADATA_DISABLED", "", "AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", "IPv6"), "", "", "KEY us-east-1 machine"},
		{"sts_regional_endpoints", "legacy signs for us-east-1", nil, "[default]\nregion = eu-west-1\nsts_regional_endpoints = legacy\n" + role + "source_profile = default\n" + key, "", "KEY eu-west-1 role"},
		{"ca_bundle", "an error without that file", nil, "[default]\nca_bundle = ~/none.pem\n" + key, "", "none.pem: no such file"},
		{"an old machine", "without a token", env("AWS_EC2_METADATA_DISABLED", "", "AWS_EC2_METADATA_SERVICE_ENDPOINT", "ANCIENT"), "", "", "KEY us-east-1 machine"},
		{"an old machine that is not wanted", "an error", env("AWS_EC2_METADATA_DISABLED", "", "AWS_EC2_METADATA_SERVICE_ENDPOINT", "ANCIENT", "AWS_EC2_METADATA_V1_DISABLED", "true"), "", "", "failed to get API token"},
		{"nothing", "unable to locate credentials", nil, "", "", "no credentials"},
	}
}

// TestSettings checks with which identity and region each scenario uses the store. With Settings and Identity another
// machine has the same identity, unless the credentials come from this machine or pod.
func TestSettings(t *testing.T) {
	t.Parallel()
	for _, s := range scenarios() {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			getenv, read := start(t, s)
			got := read(getenv)
			if !strings.HasSuffix(got, s.want) && (strings.HasPrefix(s.want, "KEY") || !strings.Contains(got, s.want)) {
				t.Errorf("got  %s\nwant %s", got, s.want)
			}
			other, err := handedOver(t, getenv)
			switch {
			case !strings.HasPrefix(got, "KEY") || strings.HasSuffix(got, " role-agent"):
				if err == nil && other != nil && strings.HasPrefix(read(other), "KEY") {
					t.Error("the other machine has access, and this one does not")
				}
			case strings.HasSuffix(got, " machine"), strings.HasSuffix(got, " agent"), strings.Contains(got, " web"):
				if err != nil || other != nil {
					t.Errorf("credentials of this machine were handed over: %v", err)
				}
			case err != nil:
				t.Error(err)
			default:
				if others := read(other); others != got {
					t.Errorf("the other machine is %s, and this one %s", others, got)
				}
			}
		})
	}
}

// handedOver returns the environment of another machine, or nil if it gets no identity.
func handedOver(t *testing.T, getenv func(string) string) (func(string) string, error) {
	t.Helper()
	variables, err := s3.Settings(getenv)
	if err != nil {
		return nil, err
	}
	keys, config, err := s3.Identity(t.Context(), getenv)
	if err != nil || len(keys) == 0 && config == "" {
		return nil, err
	}
	maps.Copy(variables, keys)
	variables["HOME"], variables["AWS_CONFIG_FILE"], variables["AWS_EC2_METADATA_DISABLED"] = t.TempDir(), filepath.Join(t.TempDir(), "config"), "true"
	if strings.Contains(config, "Ec2InstanceMetadata") { // the other machine has that service, too
		variables["AWS_EC2_METADATA_DISABLED"], variables["AWS_EC2_METADATA_SERVICE_ENDPOINT"] = "", getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT")
	}
	return func(name string) string { return variables[name] }, os.WriteFile(variables["AWS_CONFIG_FILE"], []byte(config), 0o600)
}

// start starts the servers of a scenario, and returns its environment. read reads from the store with an environment,
// and returns what the store received, or the error.
func start(t *testing.T, s scenario) (getenv func(string) string, read func(getenv func(string) string) string) {
	t.Helper()
	seen := ""
	objects := s3test.Start(t, s3test.Habits{})
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, region := s3test.Signed(r, "SECRET", "")
		if id != "KEY" {
			http.Error(w, "", http.StatusForbidden)
			return
		}
		seen = id + " " + region
		for _, more := range []string{r.Header.Get("X-Amz-Security-Token"), strings.Split(r.Host, ":")[0], r.URL.Path} {
			if more != "" && more != "127.0.0.1" && more != "/backups/a" {
				seen += " " + more
			}
		}
		if r.URL.Path = strings.TrimPrefix(r.URL.Path, "/gw/s3"); strings.HasPrefix(r.Host, "backups.") {
			r.URL.Path = "/backups" + r.URL.Path
		}
		objects.ServeHTTP(w, r)
	}))
	t.Cleanup(store.Close)
	issuer := httptest.NewServer(http.HandlerFunc(issue))
	t.Cleanup(issuer.Close)
	home := t.TempDir()
	token, program := filepath.Join(home, "token"), filepath.Join(home, "a program")
	names := strings.NewReplacer("STORE", store.URL, "NAMED", strings.Replace(store.URL, "127.0.0.1", "localhost", 1),
		"ISSUER", issuer.URL, "ANCIENT", strings.Replace(issuer.URL, "127.0.0.1", "localhost", 1), "NOWHERE", "http://127.0.0.1:1", "TOKEN", token, "PROCESS", `"`+program+`" now`)
	variables := env("HOME", home, "AWS_EC2_METADATA_DISABLED", "true", "AWS_EC2_METADATA_SERVICE_ENDPOINT", "ISSUER",
		"AWS_ENDPOINT_URL_S3", "STORE", "AWS_ENDPOINT_URL_STS", "ISSUER", "AWS_ENDPOINT_URL_SSO", "ISSUER", "AWS_ENDPOINT_URL_SSO_OIDC", "ISSUER")
	maps.Copy(variables, s.variables)
	login := fmt.Sprintf(`{"accessToken": "of-the-pod", "expiresAt": %q}`, time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
	expired := `{"accessToken": "old", "expiresAt": "2020-01-01T00:00:00Z", "clientId": "c", "clientSecret": "s", "refreshToken": "of-the-login"}`
	kit.Must(t, os.MkdirAll(filepath.Join(home, ".aws", "sso", "cache"), 0o700),
		os.WriteFile(filepath.Join(home, ".aws", "sso", "cache", fmt.Sprintf("%x.json", sha1.Sum([]byte("expired")))), []byte(expired), 0o600),
		os.WriteFile(filepath.Join(home, ".aws", "config"), []byte(names.Replace(s.config)), 0o600),
		os.WriteFile(filepath.Join(home, ".aws", "credentials"), []byte(names.Replace(s.credentials)), 0o600),
		os.WriteFile(filepath.Join(home, ".aws", "sso", "cache", fmt.Sprintf("%x.json", sha1.Sum([]byte("corp")))), []byte(login), 0o600),
		os.WriteFile(token, []byte("of-the-pod\n"), 0o600),
		os.WriteFile(program, []byte(`#!/bin/sh
[ "$1" = now ] && echo '{"Version": 1, "AccessKeyId": "KEY", "SecretAccessKey": "SECRET", "SessionToken": "process"}'`), 0o700))
	return func(name string) string { return names.Replace(variables[name]) }, func(getenv func(string) string) string {
		b, err := bucket.Open(t.Context(), "s3://backups", bucket.S3Options{Getenv: getenv})
		if err == nil {
			_, err = b.Get(t.Context(), "a")
		}
		if !errors.Is(err, bucket.ErrNotFound) {
			return fmt.Sprint(err)
		}
		return seen
	}
}

// issue answers like AWS's token service, its single sign-on, the agent in its clusters and its machines. The session
// token in the answer shows what was requested.
func issue(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	form, _ := url.ParseQuery(string(body))
	answer := env("Code", "Success", "AccessKeyId", "KEY", "SecretAccessKey", "SECRET", "Expiration", time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
	path, old := r.URL.Path, strings.HasPrefix(r.Host, "localhost:")
	allowed := r.Header.Get("Authorization") == "of-the-pod" || r.Header.Get("X-Amz-Sso_bearer_token") == "of-the-pod"
	switch {
	case path == "/token" && strings.Contains(string(body), `"refreshToken":"of-the-login"`):
		fmt.Fprint(w, `{"accessToken": "of-the-pod", "expiresIn": 3600}`)
	case r.Method == http.MethodPost:
		id, _ := s3test.Signed(r, "SECRET", fmt.Sprintf("%x", sha256.Sum256(body)))
		kind := "role"
		if form.Get("WebIdentityToken") == "of-the-pod" {
			id, kind = "KEY", "web"
		}
		if id != "KEY" {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprint(w, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>not you</Message></Error></ErrorResponse>")
			return
		}
		for _, more := range []string{form.Get("ExternalId"), form.Get("RoleSessionName"), form.Get("DurationSeconds"), r.Header.Get("X-Amz-Security-Token")} {
			if more != "" && more != "3600" && !strings.HasPrefix(more, "etcd-restore-") { // 3600 is AWS's default

				kind += "-" + more
			}
		}
		fmt.Fprintf(w, `<%[1]sResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><%[1]sResult><Credentials><AccessKeyId>KEY</AccessKeyId>`+
			`<SecretAccessKey>SECRET</SecretAccessKey><SessionToken>%[2]s</SessionToken><Expiration>%[3]s</Expiration></Credentials></%[1]sResult></%[1]sResponse>`,
			form.Get("Action"), kind, answer["Expiration"])
	case path == "/latest/api/token" && !old:
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "300")
		fmt.Fprint(w, "session")
	case strings.HasSuffix(path, "/security-credentials/") && old == (r.Header.Get("X-Aws-Ec2-Metadata-Token") == ""):
		fmt.Fprint(w, "archiver")
	case strings.HasSuffix(path, "/security-credentials/archiver"):
		answer["Token"] = "machine"
		_ = json.NewEncoder(w).Encode(answer)
	case path == "/agent" && allowed:
		answer["Token"] = "agent"
		_ = json.NewEncoder(w).Encode(answer)
	case path == "/federation/credentials" && allowed && r.URL.RawQuery == "account_id=1&role_name=r":
		fmt.Fprintf(w, `{"roleCredentials": {"accessKeyId": "KEY", "secretAccessKey": "SECRET", "sessionToken": "sso", "expiration": %d}}`, time.Now().Add(time.Hour).UnixMilli())
	default:
		http.Error(w, "unknown request", http.StatusForbidden)
	}
}
