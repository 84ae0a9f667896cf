package azure

import (
	"context"
	"net/http"
	"net/url"
	"strings"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
)

// listStart is a policy that adds the parameter startFrom to a request for a list. azblob 1.8.0 has an option for it,
// but does not send it. Version 1.8.4 does, but depends on Apache Arrow.
type listStart struct{}

// startingAt returns a context in which lists begin at the blob with this name. "" stands for the first one.
func startingAt(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, listStart{}, name)
}

// Do implements policy.Policy.
func (listStart) Do(r *policy.Request) (*http.Response, error) {
	if name, _ := r.Raw().Context().Value(listStart{}).(string); name != "" {
		r.Raw().URL.RawQuery += "&startFrom=" + strings.ReplaceAll(url.QueryEscape(name), "+", "%20")
	}
	return r.Next()
}
