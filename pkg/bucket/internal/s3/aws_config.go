package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

// AWSConfig is the configuration from variables and files.
type AWSConfig struct {
	getenv      func(string) string
	profile     *config.SharedConfig // with the profiles that it names
	unread      map[string]map[string]string
	credentials string // path of the credentials file
}

const defaultProfile = "default"

// readAWSConfig reads the files that the variables name, by default those in the home directory.
func readAWSConfig(getenv func(string) string) (*AWSConfig, error) {
	c := &AWSConfig{getenv: getenv}
	path, all, err := c.read("AWS_CONFIG_FILE", "config")
	if err != nil {
		return nil, err
	}
	credentials, keys, err := c.read("AWS_SHARED_CREDENTIALS_FILE", "credentials")
	if err != nil {
		return nil, err
	}
	c.credentials = credentials
	c.unread = all.settings

	name := cmp.Or(c.variable("AWS_PROFILE", "AWS_DEFAULT_PROFILE"), defaultProfile)
	for _, quoted := range []string{`"` + name + `"`, "'" + name + "'", strings.ReplaceAll(name, " ", `\ `)} { // AWS's module keeps the quotes of a heading
		switch {
		case quoted == name || all.settings[quoted] == nil:
		case all.settings[name] != nil || keys.settings[name] != nil:
			return nil, hint.New(fmt.Errorf("%w: the profile %q is in several places, once as [profile %s]", store.ErrSetting, name, quoted), "give the profile a name without spaces and quotes")
		default:
			name = quoted
		}
	}

	all.add(keys)
	found, err := config.LoadSharedConfigProfile(context.Background(), name, func(o *config.LoadSharedConfigOptions) {
		o.ConfigFiles = []string{path}
		o.CredentialsFiles = []string{credentials}
	})
	c.profile = &found
	if err != nil {
		found.Profile = name
		err = c.explain(err, all)
	}

	for p := c.profile; p != nil; p = p.Source {
		for _, section := range []string{p.Profile, "services " + p.ServicesSectionName, "sso-session " + p.SSOSessionName} {
			if wrong := all.wrong[section]; wrong != nil {
				return nil, fmt.Errorf("%w: %w", store.ErrSetting, wrong)
			}
		}
	}
	if err != nil {
		return nil, err
	}
	return c, c.check()
}

// explain adds a hint to an error of AWS's module. A missing default profile is not an error.
func (c *AWSConfig) explain(err error, all file) error {
	var role config.SharedConfigAssumeRoleError
	var missing config.SharedConfigProfileNotExistError
	name := c.profile.Profile
	switch {
	case errors.As(err, &role) && all.wrong[role.Profile] != nil:
		return fmt.Errorf("%w: %w", store.ErrSetting, all.wrong[role.Profile])
	case errors.As(err, &role):
		problem := "has no credentials"
		if role.Err != nil {
			problem = "does not exist"
		}
		return hint.New(fmt.Errorf("%w: source_profile names the profile %q, which %s", store.ErrSetting, role.Profile, problem), "choose another source_profile")
	case errors.As(err, &missing) && name == defaultProfile:
		return nil
	case errors.As(err, &missing):
		profiles := slices.DeleteFunc(slices.Sorted(maps.Keys(all.settings)), func(name string) bool {
			return strings.HasPrefix(name, "services ") || strings.HasPrefix(name, "sso-session ")
		})
		return hint.New(fmt.Errorf("%w: AWS_PROFILE names the profile %q, which does not exist", store.ErrSetting, name),
			"choose an existing profile: %s", cmp.Or(strings.Join(profiles, ", "), "there is none"))
	default:
		text := strings.Join(strings.Fields(err.Error()), " ") // it can have several lines
		return hint.New(fmt.Errorf("%w: the profile %q: %s", store.ErrSetting, name, text), "correct the profile: aws configure --profile %s", hint.Path(name))
	}
}

// read returns the path of a configuration file, and the settings and wrong lines in it that AWS's module would
// ignore. The file may be missing.
func (c *AWSConfig) read(variable, name string) (path string, found file, err error) {
	path = c.path(os.Expand(cmp.Or(c.getenv(variable), "~/.aws/"+name), func(name string) string {
		return cmp.Or(c.getenv(name), "$"+name)
	}))

	text, err := bounded.ReadFile(path, bounded.File)
	if err == nil || errors.Is(err, fs.ErrNotExist) {
		found, err = scan(text, name == "credentials")
	}

	for section, wrong := range found.wrong {
		found.wrong[section] = fmt.Errorf("%s: %w", path, wrong)
	}
	if err != nil {
		err = hint.New(fmt.Errorf("%w: %s: %w", store.ErrSetting, path, err), "correct it, or use another file: export %s=FILE", variable)
	}
	return path, found, err
}

// path returns a path from a setting, which may begin with ~.
func (c *AWSConfig) path(path string) string {
	if rest, ok := strings.CutPrefix(path, "~/"); ok {
		return filepath.Join(cmp.Or(c.getenv("HOME"), "/"), rest)
	}
	return path
}

// variable returns the value of the first variable that is set.
func (c *AWSConfig) variable(names ...string) string {
	for _, name := range names {
		if value := c.getenv(name); value != "" {
			return value
		}
	}
	return ""
}

// on reports whether a variable is true. If it is not set, the value in the file counts.
func (c *AWSConfig) on(variable string, inFile bool) bool {
	if value := c.getenv(variable); value != "" {
		return strings.EqualFold(value, "true")
	}
	return inFile
}

func (c *AWSConfig) fips() bool {
	return c.on("AWS_USE_FIPS_ENDPOINT", c.profile.UseFIPSEndpoint == aws.FIPSEndpointStateEnabled)
}

// dualStackForAll reports whether all services use hosts with IPv4 and IPv6 addresses. S3 has a further setting.
func (c *AWSConfig) dualStackForAll() bool {
	return c.on("AWS_USE_DUALSTACK_ENDPOINT", c.profile.UseDualStackEndpoint == aws.DualStackEndpointStateEnabled)
}

// check returns an error for invalid settings.
func (c *AWSConfig) check() error {
	for _, name := range []string{"ignore_configured_endpoint_urls", "use_fips_endpoint", "use_dualstack_endpoint", "ec2_metadata_v1_disabled"} {
		if value := c.getenv("AWS_" + strings.ToUpper(name)); !slices.Contains([]string{"", "true", "false"}, strings.ToLower(value)) {
			return fmt.Errorf("%w: %s must be true or false, not %q", store.ErrSetting, name, value)
		}
	}

	for _, s := range [][2]string{{"region", c.Region()}, {"the endpoint", c.Endpoint("s3")}, {"ca_bundle", c.CAFile()}} {
		if isQuoted(s[1]) {
			return hint.New(fmt.Errorf("%w: %s is %s, with the quotes", store.ErrSetting, s[0], s[1]), "remove the quotes")
		}
	}
	if !slices.Contains([]string{"auto", "path", "virtual"}, c.Style()) {
		return fmt.Errorf("%w: addressing_style must be auto, path or virtual, not %q", store.ErrSetting, c.Style())
	}

	asked := c.variable("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL") == "" && !c.ignoresEndpoints()
	if services := c.profile.ServicesSectionName; asked && services != "" && c.profile.Services.ServiceValues == nil {
		return fmt.Errorf("%w: the profile %q names the section [services %s], which does not exist", store.ErrSetting, c.profile.Profile, services)
	}
	if u, err := url.Parse(c.Endpoint("s3")); err == nil && u.Host != "" && c.fips() && !strings.Contains(u.Host, "-fips.") {
		return hint.New(fmt.Errorf("%w: use_fips_endpoint is for Amazon's own endpoints, not for %s", store.ErrSetting, u.Host), "remove the endpoint, or run: export AWS_USE_FIPS_ENDPOINT=false")
	}
	return nil
}

// isQuoted reports whether the value of a variable has quotes. AWS's tools do not remove them.
func isQuoted(value string) bool {
	return len(value) > 1 && strings.IndexByte(`"'`, value[0]) >= 0 && value[len(value)-1] == value[0]
}

// CAFile returns a PEM file with CA certificates, "" if none is set.
func (c *AWSConfig) CAFile() string {
	return c.path(cmp.Or(c.getenv("AWS_CA_BUNDLE"), c.profile.CustomCABundle, c.getenv("REQUESTS_CA_BUNDLE")))
}

// Region returns the region, "" if none is set.
func (c *AWSConfig) Region() string {
	return cmp.Or(c.variable("AWS_REGION", "AWS_DEFAULT_REGION"), c.profile.Region)
}

func (c *AWSConfig) ignoresEndpoints() bool {
	return c.on("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", aws.ToBool(c.profile.IgnoreConfiguredEndpoints))
}

// Endpoint returns the URL that is set for a service, "" for Amazon's own.
func (c *AWSConfig) Endpoint(service string) string {
	if c.ignoresEndpoints() {
		return ""
	}
	return cmp.Or(c.variable("AWS_ENDPOINT_URL_"+strings.ToUpper(service), "AWS_ENDPOINT_URL"),
		c.profile.Services.ServiceValues[service]["endpoint_url"], c.extra("endpoint_url"), c.profile.BaseEndpoint)
}

// extra returns a setting of the profile that AWS's module does not read.
func (c *AWSConfig) extra(name string) string { return c.unread[c.profile.Profile][name] }

// Host returns Amazon's host for S3. Without a region, it is the global host.
func (c *AWSConfig) Host(region string) string {
	globalByDefault := region == "" && !c.fips() // FIPS hosts are regional
	if globalByDefault || region == "aws-global" {
		return "s3.amazonaws.com"
	}

	region = cmp.Or(region, "us-east-1")
	suffix := region + ".amazonaws.com"
	// Amazon's regions have different domains, which AWS's module knows only for other services than S3.
	if e, err := sts.NewDefaultEndpointResolverV2().ResolveEndpoint(context.Background(), sts.EndpointParameters{Region: &region}.WithDefaults()); err == nil {
		suffix = strings.TrimPrefix(e.URI.Host, "sts.")
	}

	service := "s3"
	switch {
	case c.belowS3("use_accelerate_endpoint"):
		service = "s3-accelerate"
		suffix = "amazonaws.com"
	case c.fips():
		service = "s3-fips"
	}
	if c.DualStackForS3() {
		service += ".dualstack"
	}
	return service + "." + suffix
}

// DualStackForS3 reports whether to use Amazon's hosts for S3 with IPv4 and IPv6 addresses.
func (c *AWSConfig) DualStackForS3() bool {
	return c.dualStackForAll() || c.belowS3("use_dualstack_endpoint")
}

// belowS3 reports whether a setting below s3 is true.
func (c *AWSConfig) belowS3(name string) bool { return strings.EqualFold(c.extra("s3."+name), "true") }

// Style returns where requests have the name of the bucket: "path", "virtual" (in the host name), or "auto".
func (c *AWSConfig) Style() string { return cmp.Or(c.extra("s3.addressing_style"), "auto") }
