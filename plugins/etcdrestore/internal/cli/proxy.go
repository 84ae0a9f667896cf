package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// ErrProxy is returned if a request may have failed at a proxy. The state of the API server is unknown
// then.
var ErrProxy = errors.New("no connection through the proxy")

// proxyError returns ErrProxy if a proxy may be the cause of an error, and otherwise nil.
func proxyError(server string, err error) error {
	if op := (*net.OpError)(nil); errors.As(err, &op) && op.Op == "proxyconnect" {
		return fmt.Errorf("%w to %s, which is in $HTTPS_PROXY or the kubeconfig: %s", ErrProxy, server, op.Err) // the cause is only text, so that it is not mistaken for an error of the API server
	}

	u, parseErr := url.Parse(server)
	if parseErr != nil {
		return nil
	}
	if errors.As(err, new(apierrors.APIStatus)) || errors.As(err, new(*net.OpError)) { // the server was reached
		return nil
	}

	proxy, proxyErr := http.ProxyFromEnvironment(&http.Request{URL: u})
	if proxyErr != nil {
		return nil
	}
	ofConnection := errors.As(err, new(*url.Error)) || errors.Is(err, context.DeadlineExceeded)
	if proxy == nil || !ofConnection {
		return nil
	}
	return fmt.Errorf("%w to %s, which is %s in the environment: %s", ErrProxy, server, proxy.Redacted(), err)
}
