package s3

import (
	"context"
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

// Settings returns the environment variables with which another machine finds the same S3 store as with getenv.
// They contain no secrets.
func Settings(getenv func(string) string) (map[string]string, error) {
	settings, err := readAWSConfig(getenv)
	if err != nil {
		return nil, err
	}
	return settings.Variables(), nil
}

// Identity returns the secrets with which another machine has the same identity in the store: environment
// variables with an access key, and, if a role needs it, the content of the file for AWS_CONFIG_FILE. Both are
// empty if the credentials come from this machine or pod, and so cannot be handed over.
func Identity(ctx context.Context, getenv func(string) string) (variables map[string]string, config string, err error) {
	settings, err := readAWSConfig(getenv)
	if err != nil {
		return nil, "", err
	}
	t, err := newTransport(
		settings.CAFile())
	if err != nil {
		return nil, "", err
	}
	return settings.Identity(ctx, loginClient(t))
}

const (
	caVariable = "AWS_CA_BUNDLE"
	configName = "aws-config" // a file in the format of the AWS CLI, for settings without an environment variable
)

// identity returns the same as Identity, in the form that all stores have in common.
func identity(ctx context.Context, getenv func(string) string) (is store.Identity, err error) {
	settings, err := readAWSConfig(getenv)
	if err != nil {
		return is, err
	}

	is.Files = map[string][]byte{}
	if ca := settings.CAFile(); ca != "" {
		if is.Files["ca.crt"], err = bounded.ReadFile(ca, bounded.File); err != nil {
			return is, err
		}
	}

	variables, config, err := Identity(ctx, getenv)
	if err != nil {
		return store.Identity{}, err
	}
	if config != "" {
		is.Files[configName] = []byte(config)
	}

	is.Variables = variables
	is.Own = len(variables) == 0 && config == ""
	is.Session = variables["AWS_SESSION_TOKEN"] != "" || strings.Contains(config, "aws_session_token")
	is.Temporary = is.Session
	if is.Own && strings.EqualFold(getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		err = hint.New(fmt.Errorf("%w: %w", store.ErrDenied, ErrNoCredentials), "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or AWS_PROFILE")
	}
	return is, err
}
