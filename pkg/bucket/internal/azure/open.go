package azure

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/service"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

const scheme = "azure://"

// Driver returns the driver for Azure Blob Storage.
func Driver() store.Driver {
	return store.Driver{
		Scheme: scheme, Form: scheme + "CONTAINER/PREFIX", Suggest: suggest, Always: store.StoreKey,
		Open: func(ctx context.Context, url string, o store.Options) (store.Bucket, error) {
			b, err := prepare(url, o)
			if err != nil {
				return nil, err
			}
			return b, ctx.Err()
		},
		Check: func(url string, o store.Options) error {
			_, err := prepare(url, o)
			return err
		},
		Settings: handOver, Identity: identity,
		Variables: []string{keyVariable, sasVariable, secretVariable},
		Files:     []store.SecretFile{{Variable: caVariable, Name: caName}},
		Names: store.Names{
			Prefix: "AZURE_", Endpoint: []string{accountVariable, endpointVariable}, AccountKey: keyVariable,
			Elsewhere: []string{accountVariable, endpointVariable, connectionVariable},
			Login:     []string{keyVariable, sasVariable, connectionVariable, secretVariable},
			Selectors: []string{connectionVariable, clientVariable, tokenVariable},
			Usual:     "%[1]sAZURE_STORAGE_SAS_TOKEN, or %[1]sAZURE_CLIENT_ID and %[1]sAZURE_CLIENT_SECRET",
		},
	}
}

// otherForms match URLs with which other programs name a container. Their groups have the names account, container
// and prefix.
var otherForms = []*regexp.Regexp{
	regexp.MustCompile(`^https?://(?P<account>[a-z0-9]+)\.(?:blob|dfs)\.[^/]+/(?P<container>[a-z0-9-]+)/?(?P<prefix>[^?#]*)`),
	regexp.MustCompile(`^(?:abfs|wasb)s?://(?P<container>[a-z0-9-]+)@(?P<account>[a-z0-9]+)\.[^/]+/?(?P<prefix>.*)`),
	regexp.MustCompile(`^(?:az|azblob|azure-blob|azureblob):/+(?P<account>)(?P<container>[a-z0-9-]+)/?(?P<prefix>[^?#]*)`),
}

// suggest returns an error with the URL to use if another program would take url for a container, and else nil.
func suggest(url string) error {
	for _, form := range otherForms {
		found := form.FindStringSubmatch(url)
		if found == nil {
			continue
		}

		of := func(name string) string { return found[form.SubexpIndex(name)] }
		right := hint.Path(strings.TrimSuffix(scheme+of("container")+"/"+of("prefix"), "/"))
		url, _, _ = strings.Cut(url, "?") // a SAS token is secret
		err := fmt.Errorf("%w: %q", store.ErrURL, url)
		if account := of("account"); account != "" {
			return hint.New(err, "use the URL %s after this command: export %s=%s", right, accountVariable, account)
		}
		return hint.New(err, "give %s", right)
	}
	return nil
}

// prepare checks the URL and the options, and returns the bucket. It does not use the network.
func prepare(place string, o store.Options) (*bucket, error) {
	name, prefix, _ := strings.Cut(strings.TrimPrefix(place, scheme), "/")
	e := o.Encryption
	switch {
	case !isContainerName(name):
		return nil, hint.New(fmt.Errorf("%w: %q: %q is not the name of a container", store.ErrURL, place, name), "give the name of a container: azure://CONTAINER/PREFIX")
	case !utf8.ValidString(prefix):
		return nil, hint.New(fmt.Errorf("%w: %q: names of objects are in UTF-8", store.ErrURL, place), "give a prefix in UTF-8, such as azure://%s/prod", name)
	case e.CustomerKey != nil:
		return nil, notForAzure("--sse-c-key")
	case e.KeyID != "":
		return nil, notForAzure("--sse-kms-key-id")
	case e.Kind != "":
		return nil, notForAzure("--sse")
	}

	if prefix = strings.Trim(prefix, "/"); prefix != "" {
		prefix += "/"
	}
	if o.Getenv == nil {
		o.Getenv = func(string) string { return "" }
	}

	s, err := readSettings(o)
	if err != nil {
		return nil, err
	}

	b := &bucket{url: place, name: name, prefix: prefix, settings: s}
	transport, err := newTransport(s.caFile)
	if err != nil {
		return nil, err
	}

	limited := http.RoundTripper(storeOnly{store.IdleLimit{RoundTripper: transport, Limit: transport.ResponseHeaderTimeout}})
	if o.UploadLimit > 0 {
		limited = &store.RateLimit{RoundTripper: limited, PerSecond: o.UploadLimit}
	}
	options := &service.ClientOptions{ClientOptions: policy.ClientOptions{Transport: &http.Client{Transport: limited}, Retry: retries(), PerCallPolicies: []policy.Policy{listStart{}}}}

	b.login = &http.Client{Transport: store.SizeLimit{RoundTripper: transport}}
	if b.service, b.token, err = s.connect(options, b.login); err != nil {
		return nil, err
	}
	b.client = b.service.NewContainerClient(name)
	return b, nil
}

func notForAzure(flag string) error {
	return hint.New(fmt.Errorf("%w: %s is for S3 object storage", store.ErrSetting, flag), "leave it out: Azure always encrypts, with the key that is configured for the storage account")
}

// maxRetries is the number of times that a request is repeated if the connection breaks off, or if Azure is busy.
const maxRetries = 5

func retries() policy.RetryOptions {
	return policy.RetryOptions{MaxRetries: maxRetries, RetryDelay: 200 * time.Millisecond, MaxRetryDelay: 5 * time.Second}
}

// newTransport returns a transport that trusts the CA certificates in caFile in addition to the system's.
func newTransport(caFile string) (*http.Transport, error) {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.ResponseHeaderTimeout = time.Minute
	t.MaxIdleConnsPerHost = store.IdleConnections
	t.DisableCompression = true // the length of an object must be that in its header
	return t, store.TrustCAs(t, caFile, caVariable)
}

// errPage is returned if another server, such as a proxy with a login page, answers instead of Azure.
var errPage = errors.New("a web page answers instead of the object storage")

// storeOnly returns an error for responses that are not from Azure. Errors of gateways are passed on, so that the
// request is repeated.
type storeOnly struct{ http.RoundTripper }

func (s storeOnly) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := s.RoundTripper.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if response.StatusCode < http.StatusInternalServerError && response.Header.Get("x-ms-request-id") == "" {
		response.Body.Close()
		return nil, errPage
	}

	if !isBlob(r, response) {
		response.Body = store.SmallBody(r, response.Body)
	}
	return response, nil
}

// isBlob reports whether a response has the content of a blob. Azure's module reads all other responses into memory.
func isBlob(r *http.Request, response *http.Response) bool {
	query := r.URL.Query()
	asked := r.Method == http.MethodGet && !query.Has("comp") && !query.Has("restype")
	return asked && response.StatusCode < http.StatusMultipleChoices
}

// isContainerName reports whether Azure allows a name for a container that has no special purpose.
// Its pattern is too large to compile at each start of the program.
func isContainerName(name string) bool {
	form := regexp.MustCompile(`^[a-z0-9](-?[a-z0-9]){2,62}$`)
	return form.MatchString(name)
}
