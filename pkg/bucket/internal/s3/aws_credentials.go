package s3

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha1"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	sdk "github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/endpointcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/processcreds"
	"github.com/aws/aws-sdk-go-v2/credentials/ssocreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/aws-sdk-go-v2/service/sso"
	"github.com/aws/aws-sdk-go-v2/service/ssooidc"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

// ErrNoCredentials is returned if there are no credentials.
var ErrNoCredentials = errors.New("no credentials")

// errUnset is returned if a source of credentials is not configured. Only then the next source is tried: after any
// other error, that would be another identity.
var errUnset = fmt.Errorf("%w are set", ErrNoCredentials)

// Credentials gets credentials for minio-go, which asks for new ones before they expire. It reads all files again
// each time, because another process may renew the credentials in them.
type Credentials struct {
	credentials.Expiry
	Getenv func(string) string
	Client *http.Client // for services that issue credentials
	Direct *http.Client // without a proxy, for the agent or metadata service of this machine
}

// reread is the interval for reading credentials again that have no expiry time.
const reread = 5 * time.Minute

// RetrieveWithCredContext returns the current credentials.
func (w *Credentials) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	ctx := context.Background()
	if cc != nil && cc.Context != nil {
		ctx = cc.Context
	}

	c, err := readAWSConfig(w.Getenv)
	if err != nil {
		return credentials.Value{}, err
	}
	found, err := (&finder{c, w.Client, w.Direct}).any(ctx)
	if err != nil {
		return credentials.Value{}, err
	}

	if found.CanExpire {
		w.SetExpiration(found.Expires, credentials.DefaultExpiryWindow)
	} else {
		w.SetExpiration(time.Now().Add(reread), 0)
	}
	return credentials.Value{
		AccessKeyID: found.AccessKeyID, SecretAccessKey: found.SecretAccessKey, SessionToken: found.SessionToken,
		Expiration: found.Expires, SignerType: credentials.SignatureV4,
	}, nil
}

// Retrieve returns the current credentials.
func (w *Credentials) Retrieve() (credentials.Value, error) { return w.RetrieveWithCredContext(nil) }

// finder searches for credentials in the order of the aws command. AWS's module has another order.
type finder struct {
	*AWSConfig
	client, direct *http.Client // see Credentials
}

// any returns the credentials of the first source that is set.
func (f *finder) any(ctx context.Context) (aws.Credentials, error) {
	switch {
	case f.getenv("AWS_ACCESS_KEY_ID") != "":
		return f.environment()
	case hasRole(f.profile):
		return f.role(ctx, f.profile)
	case f.getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		return f.webIdentity(ctx, f.getenv("AWS_WEB_IDENTITY_TOKEN_FILE"), cmp.Or(f.getenv("AWS_ROLE_ARN"), f.profile.RoleARN), cmp.Or(f.getenv("AWS_ROLE_SESSION_NAME"), f.profile.RoleSessionName))
	}

	found, err := f.own(ctx)
	switch {
	case !errors.Is(err, errUnset):
		return found, err
	case f.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") != "":
		return f.container(ctx)
	}
	return f.machine(ctx)
}

// own returns the key of the selected profile. If that has none, a secret without its ID in the variables is an error.
func (f *finder) own(ctx context.Context) (aws.Credentials, error) {
	found, err := f.plain(ctx, f.profile)
	if errors.Is(err, errUnset) && f.variable("AWS_SECRET_ACCESS_KEY") != "" {
		return f.environment()
	}
	return found, err
}

// environment returns the key in variables, or an error if one half is missing or has quotes.
func (f *finder) environment() (aws.Credentials, error) {
	id := f.variable("AWS_ACCESS_KEY_ID")
	secret := f.variable("AWS_SECRET_ACCESS_KEY")
	for _, half := range [][2]string{{"AWS_ACCESS_KEY_ID", id}, {"AWS_SECRET_ACCESS_KEY", secret}} {
		if half[1] == "" {
			return aws.Credentials{}, fmt.Errorf("%w: %s is missing", store.ErrSetting, half[0])
		}
		if isQuoted(half[1]) {
			return aws.Credentials{}, hint.New(fmt.Errorf("%w: %s has quotes, which AWS's tools do not remove", store.ErrSetting, half[0]), "remove the quotes")
		}
	}
	return sdk.NewStaticCredentialsProvider(id, secret, f.variable("AWS_SECURITY_TOKEN", "AWS_SESSION_TOKEN")).Value, nil
}

// hasRole reports whether another identity assumes the role of the profile.
func hasRole(p *config.SharedConfig) bool { return p.RoleARN != "" && p.WebIdentityTokenFile == "" }

// plain returns the credentials of a profile without assuming its role. Keys from the credentials file come
// before those from other sources, and keys from the config file after them.
func (f *finder) plain(ctx context.Context, p *config.SharedConfig) (aws.Credentials, error) {
	own := f.unread[p.Profile]
	key := p.Credentials
	key.SessionToken = cmp.Or(own["aws_security_token"], key.SessionToken)
	switch {
	case p.WebIdentityTokenFile != "":
		return f.webIdentity(ctx, f.path(p.WebIdentityTokenFile), p.RoleARN, p.RoleSessionName)
	case p.SSOAccountID != "" || p.SSORoleName != "":
		return f.singleSignOn(ctx, p)
	case key.HasKeys() && strings.HasSuffix(key.Source, " "+f.credentials):
		return key, nil
	case p.LoginSession != "":
		return key, refuse("login_session", p.Profile)
	case own[process] != "":
		return run(ctx, p.Profile, own[process])
	case key.HasKeys():
		return key, nil
	case p.SSOSessionName != "" || p.SSOStartURL != "":
		return f.singleSignOn(ctx, p)
	}
	return key, errUnset
}

// refuse returns an error for a setting that only the aws command supports. The hint is to let it get credentials.
func refuse(setting, profile string) error {
	return hint.New(fmt.Errorf("%w: %s of the profile %q is not supported", store.ErrSetting, setting, profile),
		`get temporary credentials: eval "$(aws configure export-credentials --format env --profile %s)"`, hint.Path(profile))
}

// role assumes the role of a profile, with the credentials of source_profile or credential_source. The source
// profile can have a role itself.
func (f *finder) role(ctx context.Context, p *config.SharedConfig) (found aws.Credentials, err error) {
	source := p.Source
	switch {
	case p.MFASerial != "":
		return found, refuse("mfa_serial", p.Profile)
	case source != nil && hasRole(source) && !source.Credentials.HasKeys():
		found, err = f.role(ctx, source)
	case source != nil:
		found, err = f.plain(ctx, source)
	case p.CredentialSource == "Environment":
		found, err = f.environment()
	case p.CredentialSource == "Ec2InstanceMetadata":
		found, err = f.machine(ctx)
	case p.CredentialSource == "EcsContainer":
		found, err = f.container(ctx)
	default:
		return found, fmt.Errorf("%w: to assume its role, the profile %q needs source_profile, or a known credential_source, not %q", store.ErrSetting, p.Profile, p.CredentialSource)
	}
	if err != nil {
		return found, fmt.Errorf("for the role of the profile %q: %w", p.Profile, err)
	}

	return issued(ctx, p.RoleARN, stscreds.NewAssumeRoleProvider(f.sts(sdk.StaticCredentialsProvider{Value: found}), p.RoleARN, func(o *stscreds.AssumeRoleOptions) {
		o.RoleSessionName = sessionName(p.RoleSessionName)
		o.Duration = cmp.Or(aws.ToDuration(p.RoleDurationSeconds), roleDuration)
		if p.ExternalID != "" {
			o.ExternalID = &p.ExternalID
		}
	}))
}

// roleDuration is how long the credentials of a role are valid if the profile does not set it. The aws command leaves
// this to AWS, with the same result.
const roleDuration = time.Hour

// sts returns a client for the service that issues the credentials of roles.
func (f *finder) sts(source aws.CredentialsProvider) *sts.Client {
	o := sts.Options{Region: cmp.Or(f.Region(), "aws-global"), HTTPClient: f.client, Credentials: source}
	if cmp.Or(f.getenv("AWS_STS_REGIONAL_ENDPOINTS"), f.extra("sts_regional_endpoints")) == "legacy" {
		o.Region = "aws-global"
	}

	if endpoint := f.Endpoint("sts"); endpoint != "" {
		o.BaseEndpoint = &endpoint
		return sts.New(o)
	}

	if f.fips() {
		o.EndpointOptions.UseFIPSEndpoint = aws.FIPSEndpointStateEnabled
	}
	if f.dualStackForAll() {
		o.EndpointOptions.UseDualStackEndpoint = aws.DualStackEndpointStateEnabled
	}
	return sts.New(o)
}

// issued returns the credentials that a service issues for a role.
func issued(ctx context.Context, role string, from aws.CredentialsProvider) (aws.Credentials, error) {
	found, err := from.Retrieve(ctx)
	if err != nil {
		err = hint.New(fmt.Errorf("%w: the role %s: %w", ErrNoCredentials, role, err), "check role_arn, and the trust policy of that role")
	}
	return found, err
}

// webIdentity assumes a role with a token from a file, which another process renews.
func (f *finder) webIdentity(ctx context.Context, file, role, session string) (aws.Credentials, error) {
	text, err := readToken("AWS_WEB_IDENTITY_TOKEN_FILE", file)
	if err == nil && role == "" {
		err = fmt.Errorf("%w: the web identity token needs a role: AWS_ROLE_ARN is missing", store.ErrSetting)
	}
	if err != nil {
		return aws.Credentials{}, err
	}
	return issued(ctx, role, stscreds.NewWebIdentityRoleProvider(f.sts(nil), role, token(text), func(o *stscreds.WebIdentityRoleOptions) {
		o.RoleSessionName = sessionName(session)
	}))
}

// token is a web identity token.
type token string

// GetIdentityToken returns the token.
func (t token) GetIdentityToken() ([]byte, error) { return []byte(t), nil }

// readToken returns the content of a file without the newline at its end, which AWS's module would send.
func readToken(variable, file string) (string, error) {
	text, err := bounded.ReadFile(file, bounded.Credential)
	if err != nil {
		return "", fmt.Errorf("%w: %s: %w", store.ErrSetting, variable, err)
	}
	return strings.TrimSpace(string(text)), nil
}

// sessionName returns the name that identifies this program in AWS's logs.
func sessionName(given string) string {
	return cmp.Or(given, "etcd-restore-"+strconv.FormatInt(time.Now().Unix(), 10))
}

// run runs a program that prints credentials.
func run(ctx context.Context, profile, line string) (aws.Credentials, error) {
	var stderr bytes.Buffer
	found, err := processcreds.NewProviderCommand(processcreds.NewCommandBuilderFunc(func(ctx context.Context) (*exec.Cmd, error) {
		cmd, err := processcreds.DefaultNewCommandBuilder{Args: []string{line}}.NewCommand(ctx)
		if err == nil {
			cmd.Stdin = nil
			cmd.Stderr = &stderr
			cmd.WaitDelay = time.Second
		}
		return cmd, err
	})).Retrieve(ctx)
	if err != nil {
		for errors.Unwrap(err) != nil { // the other errors can contain the output, and so a secret
			err = errors.Unwrap(err)
		}
		err = fmt.Errorf("%w: credential_process of the profile %q: %w", store.ErrSetting, profile, err)
		if printed := strings.TrimSpace(stderr.String()); printed != "" {
			err = fmt.Errorf("%w: %.200s", err, printed)
		}
	}
	return found, err
}

// container gets credentials from the agent of a pod or container.
func (f *finder) container(ctx context.Context) (found aws.Credentials, err error) {
	agent := f.getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")
	if relative := f.getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"); relative != "" {
		agent = "http://169.254.170.2" + relative
	}

	if agent == "" {
		return found, fmt.Errorf("%w: AWS_CONTAINER_CREDENTIALS_FULL_URI is not set", store.ErrSetting)
	}
	if !isConfidential(agent) {
		return found, fmt.Errorf("%w: AWS_CONTAINER_CREDENTIALS_FULL_URI must begin with https, or be on this machine", store.ErrSetting)
	}

	token := f.getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN")
	if file := f.getenv("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"); file != "" {
		if token, err = readToken("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", file); err != nil {
			return found, err
		}
	}

	found, err = endpointcreds.New(agent, func(o *endpointcreds.Options) {
		o.HTTPClient = f.direct
		o.AuthorizationToken = token
	}).Retrieve(ctx)
	if err != nil {
		err = fmt.Errorf("%w: %s: %w", ErrNoCredentials, agent, err)
	}
	return found, err
}

// isConfidential reports whether a token can be sent to a URL without others on the network reading it. AWS's module
// only checks this in its LoadDefaultConfig.
func isConfidential(agent string) bool {
	u, err := url.Parse(agent)
	if err != nil {
		return false
	}
	return u.Scheme == "https" || notation.IsLoopback(u.Hostname()) ||
		slices.Contains([]string{"169.254.170.2", "169.254.170.23", "fd00:ec2::23"}, u.Hostname())
}

// machineTimeout is the timeout for the metadata service of Amazon's machines. Other machines do not have one.
const machineTimeout = time.Second

// machine gets the credentials of a machine's role from Amazon's metadata service.
func (f *finder) machine(ctx context.Context) (found aws.Credentials, err error) {
	if strings.EqualFold(f.getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		return found, errUnset
	}

	client := *f.direct
	client.Timeout = machineTimeout
	o := imds.Options{HTTPClient: &client, Retryer: aws.NopRetryer{}, ClientEnableState: imds.ClientEnabled}
	// Without an endpoint, the module would read the environment of the process.
	o.Endpoint = cmp.Or(f.getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT"), f.profile.EC2IMDSEndpoint, "http://169.254.169.254")
	if o.Endpoint == "http://169.254.169.254" && (strings.EqualFold(f.getenv("AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE"), "ipv6") || f.profile.EC2IMDSEndpointMode == imds.EndpointModeStateIPv6) {
		o.Endpoint = "http://[fd00:ec2::254]"
	}
	if f.on("AWS_EC2_METADATA_V1_DISABLED", aws.ToBool(f.profile.EC2IMDSv1Disabled)) {
		o.EnableFallback = aws.FalseTernary
	}

	found, err = ec2rolecreds.New(func(r *ec2rolecreds.Options) { r.Client = imds.New(o) }).Retrieve(ctx)
	if err != nil {
		err = fmt.Errorf("%w, and this machine has no role: %w", ErrNoCredentials, err)
	}
	return found, err
}

// singleSignOn gets credentials with the token that "aws sso login" has saved. For an sso_session, AWS's module renews
// an expired token.
func (f *finder) singleSignOn(ctx context.Context, p *config.SharedConfig) (aws.Credentials, error) {
	key := p.SSOStartURL
	o := sso.Options{Region: p.SSORegion, HTTPClient: f.client}
	if p.SSOSession != nil {
		key = p.SSOSession.Name
		o.Region = p.SSOSession.SSORegion
	}

	if p.SSOAccountID == "" || p.SSORoleName == "" {
		return aws.Credentials{}, fmt.Errorf("%w: the profile %q needs sso_account_id and sso_role_name", store.ErrSetting, p.Profile)
	}
	if endpoint := f.Endpoint("sso"); endpoint != "" {
		o.BaseEndpoint = &endpoint
	}

	sum := sha1.Sum([]byte(key))
	saved := f.path("~/.aws/sso/cache/" + hex.EncodeToString(sum[:]) + ".json") // the module would use the HOME of the process
	found, err := ssocreds.New(sso.New(o), p.SSOAccountID, p.SSORoleName, p.SSOStartURL, func(c *ssocreds.Options) {
		c.CachedTokenFilepath = saved
		if p.SSOSession == nil {
			return
		}
		renewal := ssooidc.Options{Region: o.Region, HTTPClient: f.client}
		if endpoint := f.Endpoint("sso_oidc"); endpoint != "" {
			renewal.BaseEndpoint = &endpoint
		}
		c.SSOTokenProvider = ssocreds.NewSSOTokenProvider(ssooidc.New(renewal), saved)
	}).Retrieve(ctx)
	if err != nil {
		err = hint.New(fmt.Errorf("%w: the login for the profile %q: %w", ErrNoCredentials, p.Profile, err), "log in: aws sso login --profile %s", hint.Path(p.Profile))
	}
	return found, err
}
