package s3

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

// Variables returns environment variables with which other processes use the same store. They contain no secrets.
func (c *AWSConfig) Variables() map[string]string {
	found := map[string]string{"AWS_REGION": c.Region(), "AWS_CA_BUNDLE": c.CAFile(), "AWS_ENDPOINT_URL_S3": c.Endpoint("s3")}
	if hasRole(c.profile) {
		found["AWS_ENDPOINT_URL_STS"] = c.Endpoint("sts")
	}
	if c.fips() {
		found["AWS_USE_FIPS_ENDPOINT"] = "true"
	}
	if c.dualStackForAll() {
		found["AWS_USE_DUALSTACK_ENDPOINT"] = "true"
	}
	return set(found)
}

// set returns the variables that have a value.
func set(variables map[string]string) map[string]string {
	maps.DeleteFunc(variables, func(_, value string) bool { return value == "" })
	return variables
}

// Identity returns what other processes need to have the same identity: environment variables with a key, and
// the text of a file for AWS_CONFIG_FILE with the settings that have no variable, or "". Both contain secrets.
// They are empty if only this machine or pod can get the credentials.
func (c *AWSConfig) Identity(ctx context.Context, client *http.Client) (variables map[string]string, file string, err error) {
	f := &finder{c, client, client}
	var own, others string
	var key aws.Credentials
	switch {
	case f.getenv("AWS_ACCESS_KEY_ID") != "":
		key, err = f.environment()
	case hasRole(c.profile):
		own, others, err = f.writeRole(ctx, c.profile, 1)
	case f.getenv("AWS_WEB_IDENTITY_TOKEN_FILE") == "" && c.profile.WebIdentityTokenFile == "":
		key, err = f.own(ctx)
	}

	if errors.Is(err, errUnset) {
		err = nil
	}
	if err != nil {
		return nil, "", err
	}
	if own == "" && key.AccessKeyID == "" { // neither a role nor a key
		return nil, "", nil
	}

	below := ""
	for _, name := range slices.Sorted(maps.Keys(c.unread[c.profile.Profile])) {
		if name, ok := strings.CutPrefix(name, "s3."); ok {
			below += fmt.Sprintf("  %s = %s\n", name, c.extra("s3."+name))
		}
	}
	if below != "" {
		own += "s3 =\n" + below
	}

	if own != "" {
		file = "[default]\n" + own + others
	}
	return set(map[string]string{"AWS_ACCESS_KEY_ID": key.AccessKeyID, "AWS_SECRET_ACCESS_KEY": key.SecretAccessKey, "AWS_SESSION_TOKEN": key.SessionToken}), file, nil
}

// writeRole returns the settings of a profile for its role, and the sections with its source profiles.
func (f *finder) writeRole(ctx context.Context, p *config.SharedConfig, depth int) (own, others string, err error) {
	next := fmt.Sprint("source", depth)
	switch {
	case p.MFASerial != "":
		return "", "", refuse("mfa_serial", p.Profile)
	case p.CredentialSource == "Ec2InstanceMetadata":
		next = ""
	case p.Source == nil:
		return "", "", hint.New(fmt.Errorf("%w: the archivers cannot assume the role of the profile %q", store.ErrSetting, p.Profile),
			"set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to a key for the archivers")
	}

	duration := ""
	if p.RoleDurationSeconds != nil {
		duration = fmt.Sprint(int64(p.RoleDurationSeconds.Seconds()))
	}
	own, err = writeSettings(p.Profile, [][2]string{
		{"role_arn", p.RoleARN},
		{"external_id", p.ExternalID},
		{"duration_seconds", duration},
		{"role_session_name", p.RoleSessionName},
		{"credential_source", p.CredentialSource},
		{"source_profile", next},
	})
	if err != nil {
		return own, "", err
	}
	if next == "" {
		return own, "", nil
	}

	var its string
	if hasRole(p.Source) && !p.Source.Credentials.HasKeys() {
		its, others, err = f.writeRole(ctx, p.Source, depth+1)
	} else {
		var key aws.Credentials
		if key, err = f.plain(ctx, p.Source); err == nil {
			its, err = writeSettings(p.Source.Profile, [][2]string{
				{keyID, key.AccessKeyID}, {secretKey, key.SecretAccessKey}, {"aws_session_token", key.SessionToken},
			})
		}
	}
	return own, "[profile " + next + "]\n" + its + others, err
}

// writeSettings returns a line for each name that has a value. It refuses a value that would not be read back
// unchanged, and does not quote it, because it may be a secret.
func writeSettings(profile string, settings [][2]string) (text string, err error) {
	for _, s := range settings {
		name, value := s[0], s[1]
		trimmed := value != strings.TrimSpace(value) || isQuoted(value) || comment.MatchString(" "+value)
		if trimmed || strings.ContainsAny(value, "\r\n") {
			err := fmt.Errorf("%w: %s of the profile %q cannot be passed on unchanged", store.ErrSetting, name, profile)
			return "", hint.New(err, "use a value of one line, without quotes and spaces, that does not begin with # or ;")
		}
		if value != "" {
			text += name + " = " + value + "\n"
		}
	}
	return text, nil
}
