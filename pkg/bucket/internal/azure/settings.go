package azure

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os/exec"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/cloud"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/service"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

// The environment variables of the az command and of Azure's modules.
const (
	accountVariable    = "AZURE_STORAGE_ACCOUNT"
	keyVariable        = "AZURE_STORAGE_KEY"
	sasVariable        = "AZURE_STORAGE_SAS_TOKEN"
	connectionVariable = "AZURE_STORAGE_CONNECTION_STRING"
	endpointVariable   = "AZURE_STORAGE_SERVICE_ENDPOINT"

	clientVariable    = "AZURE_CLIENT_ID"
	tenantVariable    = "AZURE_TENANT_ID"
	secretVariable    = "AZURE_CLIENT_SECRET"
	tokenVariable     = "AZURE_FEDERATED_TOKEN_FILE"
	authorityVariable = "AZURE_AUTHORITY_HOST"
	chosenVariable    = "AZURE_TOKEN_CREDENTIALS"

	subscriptionVariable = "AZURE_SUBSCRIPTION_ID"
	managerVariable      = "AZURE_RESOURCE_MANAGER_ENDPOINT"

	caVariable = "REQUESTS_CA_BUNDLE"
	caName     = "azure-ca.crt"
)

// settings describe a storage account and the credentials for it.
type settings struct {
	account  string
	endpoint string // URL of the account's blob service, without a slash at the end
	key, sas string // at most one of them
	caFile   string

	fromString bool // a connection string has set the account, the endpoint and the credentials

	// Only used without key and sas:
	client, tenant, secret string
	tokenFile              string // of a pod with a workload identity
	authority              string // URL of the service that issues tokens; "": that of the public cloud
	chosen                 string // value of AZURE_TOKEN_CREDENTIALS
	subscription           string // ID of the subscription with the storage account; "": its lifecycle rules are not read
	manager                string // URL of Azure Resource Manager; "": that of the public cloud
}

// readSettings returns the settings that the az command would use. A connection string comes first there, too.
func readSettings(o store.Options) (s settings, err error) {
	getenv := o.Getenv
	s = settings{
		account: getenv(accountVariable), key: getenv(keyVariable), sas: getenv(sasVariable), endpoint: cmp.Or(o.Endpoint, getenv(endpointVariable)),
		caFile: cmp.Or(o.CAFile, getenv(caVariable)), client: getenv(clientVariable), tenant: getenv(tenantVariable), secret: getenv(secretVariable),
		tokenFile: getenv(tokenVariable), authority: getenv(authorityVariable), chosen: getenv(chosenVariable),
		subscription: getenv(subscriptionVariable), manager: strings.TrimRight(getenv(managerVariable), "/"),
	}

	if text := getenv(connectionVariable); text != "" {
		if err := s.useConnectionString(text); err != nil {
			return s, err
		}
	}

	if s.key != "" {
		s.sas = ""
		if _, err := base64.StdEncoding.DecodeString(s.key); err != nil {
			return s, hint.New(fmt.Errorf("%w: %s is not the key of a storage account: %w", store.ErrSetting, s.source(keyVariable), err), "to show the keys: az storage account keys list --account-name %s", cmp.Or(s.account, "ACCOUNT"))
		}
	}
	s.sas = strings.TrimPrefix(s.sas, "?")

	if s.endpoint == "" && s.account != "" {
		s.endpoint = "https://" + s.account + ".blob.core.windows.net"
	}
	if s.endpoint == "" {
		return s, hint.New(fmt.Errorf("%w: the name of the storage account is missing", store.ErrSetting), "set it: export %s=NAME", accountVariable)
	}

	u, err := url.Parse(s.endpoint)
	isHTTP := err == nil && (u.Scheme == "https" || u.Scheme == "http")
	if !isHTTP || u.Host == "" {
		return s, hint.New(fmt.Errorf("%w: the endpoint %q is not a URL", store.ErrSetting, s.endpoint), "set %s to a URL such as https://ACCOUNT.blob.core.windows.net", s.source(endpointVariable))
	}
	s.endpoint = strings.TrimRight(s.endpoint, "/")

	if s.account == "" {
		if s.account, _, _ = strings.Cut(u.Host, ".blob."); s.account == u.Host {
			return s, hint.New(fmt.Errorf("%w: the name of the storage account is missing", store.ErrSetting), "set it: export %s=NAME", accountVariable)
		}
	}
	return s, nil
}

// useConnectionString replaces the settings that a connection string contains.
func (s *settings) useConnectionString(text string) error {
	parts := map[string]string{}
	for part := range strings.SplitSeq(text, ";") {
		name, value, _ := strings.Cut(strings.TrimSpace(part), "=")
		parts[strings.ToLower(name)] = value
	}

	s.account = cmp.Or(parts["accountname"], s.account)
	s.key = parts["accountkey"]
	s.sas = parts["sharedaccesssignature"]
	s.fromString = true

	hasSecret := s.key != "" || s.sas != ""
	hasAccount := s.account != "" || parts["blobendpoint"] != ""
	if !hasSecret || !hasAccount {
		return hint.New(fmt.Errorf("%w: %s needs AccountName, and AccountKey or SharedAccessSignature", store.ErrSetting, connectionVariable),
			"to show it: az storage account show-connection-string --name %s", cmp.Or(s.account, "ACCOUNT"))
	}

	s.endpoint = parts["blobendpoint"]
	if s.endpoint == "" {
		s.endpoint = cmp.Or(parts["defaultendpointsprotocol"], "https") + "://" + s.account + ".blob." + cmp.Or(parts["endpointsuffix"], "core.windows.net")
	}
	return nil
}

// source returns where the user has set the value of a variable. A connection string overrides the variables.
func (s settings) source(variable string) string {
	if !s.fromString {
		return variable
	}
	part := map[string]string{accountVariable: "AccountName", keyVariable: "AccountKey", sasVariable: "SharedAccessSignature", endpointVariable: "BlobEndpoint"}[variable]
	return part + " in " + connectionVariable
}

// check returns the hint for credentials that Azure does not accept.
func (s settings) check() string {
	switch {
	case s.key != "" && s.fromString:
		return fmt.Sprintf("check %s; to show it: az storage account show-connection-string --name %s", connectionVariable, s.account)
	case s.key != "":
		return fmt.Sprintf("check %s and %s; to show the keys: az storage account keys list --account-name %s", accountVariable, keyVariable, s.account)
	case s.sas != "":
		return "check " + s.source(sasVariable) + ": it may have expired, or be for another account or container"
	}
	return fmt.Sprintf("check %s, %s and %s, or log in: az login", clientVariable, tenantVariable, secretVariable)
}

// connect returns the client for the storage account, and the source of its tokens if it uses any. It does not use the
// network. login sends the requests for tokens.
func (s settings) connect(o *service.ClientOptions, login *http.Client) (client *service.Client, token azcore.TokenCredential, err error) {
	at := s.endpoint + "/"
	switch {
	case s.key != "":
		key, err := service.NewSharedKeyCredential(s.account, s.key)
		if err != nil {
			return nil, nil, fmt.Errorf("%w: %w", store.ErrSetting, err)
		}
		client, err = service.NewClientWithSharedKeyCredential(at, key, o)
		return client, nil, err
	case s.sas != "":
		client, err = service.NewClientWithNoCredential(at+"?"+s.sas, o)
		return client, nil, err
	}

	if token, err = s.token(policy.ClientOptions{Transport: login, Retry: retries()}); err != nil {
		return nil, nil, err
	}
	token = explained{token, s}
	client, err = service.NewClient(at, token, o)
	return client, token, err
}

// token returns the source of the tokens for the identity of this program.
func (s settings) token(o policy.ClientOptions) (azcore.TokenCredential, error) {
	if s.authority != "" {
		o.Cloud = cloud.Configuration{ActiveDirectoryAuthorityHost: s.authority}
	}

	switch {
	case s.secret != "":
		return azidentity.NewClientSecretCredential(s.tenant, s.client, s.secret, &azidentity.ClientSecretCredentialOptions{ClientOptions: o, DisableInstanceDiscovery: true})
	case s.tokenFile != "":
		if err := bounded.Check(s.tokenFile, bounded.Credential); err != nil {
			return nil, fmt.Errorf("%w: %s: %w", store.ErrSetting, tokenVariable, err)
		}
		return azidentity.NewWorkloadIdentityCredential(&azidentity.WorkloadIdentityCredentialOptions{
			ClientOptions: o, ClientID: s.client, TenantID: s.tenant, TokenFilePath: s.tokenFile, DisableInstanceDiscovery: true,
		})
	}

	var own sources
	chosen := strings.ToLower(s.chosen)
	allowsCLI := chosen == "" || chosen == "dev" || chosen == "azureclicredential"
	if _, err := exec.LookPath("az"); err == nil && allowsCLI {
		user, err := azidentity.NewAzureCLICredential(&azidentity.AzureCLICredentialOptions{TenantID: s.tenant})
		if err != nil {
			return nil, err
		}
		own = append(own, user)
	}

	if chosen == "" || chosen == "prod" || chosen == "managedidentitycredential" {
		o.Retry = policy.RetryOptions{MaxRetries: 2, TryTimeout: 2 * time.Second, RetryDelay: time.Second} // a machine elsewhere gets no answer
		options := &azidentity.ManagedIdentityCredentialOptions{ClientOptions: o}
		if s.client != "" {
			options.ID = azidentity.ClientID(s.client)
		}
		machine, err := azidentity.NewManagedIdentityCredential(options)
		if err != nil {
			return nil, err
		}
		own = append(own, machine)
	}
	return own, nil
}

// sources are the user that is logged in with the az command, and the managed identity of the machine.
type sources []azcore.TokenCredential

// GetToken implements azcore.TokenCredential.
func (s sources) GetToken(ctx context.Context, o policy.TokenRequestOptions) (azcore.AccessToken, error) {
	errs := []error{errors.New("there are no credentials")}
	for _, source := range s {
		token, err := source.GetToken(ctx, o)
		if err == nil {
			return token, nil
		}
		errs = append(errs, err)
	}
	return azcore.AccessToken{}, errors.Join(errs...)
}

// explained adds a hint to the errors of a TokenCredential.
type explained struct {
	azcore.TokenCredential
	settings settings
}

func (e explained) GetToken(ctx context.Context, o policy.TokenRequestOptions) (azcore.AccessToken, error) {
	token, err := e.TokenCredential.GetToken(ctx, o)
	if err != nil && ctx.Err() == nil {
		err = noToken{hint.New(fmt.Errorf("%w: no token for the storage account %s: %s", store.ErrDenied, e.settings.account, answerOf(err).text), "%s", e.settings.check())}
	}
	return token, err
}

// noToken is an error after which the request is not repeated, because GetToken has repeated its own.
type noToken struct{ error }

func (e noToken) Unwrap() error { return e.error }

// NonRetriable marks the error for azcore.
func (noToken) NonRetriable() {}

// handOver returns the environment variables with which another machine finds the same storage account. They contain
// no secrets.
func handOver(getenv func(string) string) (map[string]string, error) {
	s, err := readSettings(store.Options{Getenv: getenv})
	if err != nil {
		return nil, err
	}

	variables := map[string]string{accountVariable: s.account}
	if s.endpoint != "https://"+s.account+".blob.core.windows.net" {
		variables[endpointVariable] = s.endpoint
	}
	if s.key == "" && s.sas == "" {
		for name, value := range map[string]string{
			clientVariable: s.client, tenantVariable: s.tenant, authorityVariable: s.authority, subscriptionVariable: s.subscription, managerVariable: s.manager,
		} {
			if value != "" {
				variables[name] = value
			}
		}
	}
	return variables, nil
}

// identity returns the secrets with which another machine has the same identity.
func identity(_ context.Context, getenv func(string) string) (is store.Identity, err error) {
	s, err := readSettings(store.Options{Getenv: getenv})
	if err != nil {
		return is, err
	}

	is.Variables = map[string]string{}
	is.Files = map[string][]byte{}
	if s.caFile != "" {
		if is.Files[caName], err = bounded.ReadFile(s.caFile, bounded.File); err != nil {
			return is, err
		}
	}

	switch {
	case s.key != "":
		is.Variables[keyVariable] = s.key
	case s.sas != "":
		is.Variables[sasVariable] = s.sas
		is.Temporary = strings.Contains("&"+s.sas, "&se=") // its expiry
	case s.secret != "":
		is.Variables[secretVariable] = s.secret
	default:
		is.Own = true
	}
	return is, nil
}
