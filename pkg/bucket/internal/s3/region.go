package s3

import (
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
)

// regionTransport follows a bucket into the region that the store names, as the AWS CLI does. minio-go does not if a region
// is set.
//
// Only a request without a body is repeated. That is enough, because a read or the start of an upload precedes each write.
type regionTransport struct {
	http.RoundTripper
	creds *credentials.Credentials

	regionalHosts bool                   // the host is one of Amazon's, and was chosen by the region
	region        atomic.Pointer[string] // of the bucket; nil until the store has named another one
}

// regionName matches a region that is safe in a host name.
var regionName = regexp.MustCompile(`^[a-z0-9-]+$`)

func (t *regionTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	signedChunks := strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING") // only without TLS; they cannot be signed again
	if region := t.region.Load(); region != nil && !signedChunks {
		return t.sendTo(*region, r)
	}

	response, err := t.RoundTripper.RoundTrip(r)
	if err != nil {
		return nil, err
	}

	region := response.Header.Get("X-Amz-Bucket-Region")
	misdirected := response.StatusCode >= http.StatusMovedPermanently && response.StatusCode <= http.StatusBadRequest
	hasBody := r.Body != nil && r.Body != http.NoBody
	if !misdirected || hasBody || region == signedRegion(r) || !regionName.MatchString(region) {
		return response, nil
	}

	response.Body.Close()
	t.region.Store(&region)
	return t.sendTo(region, r)
}

// sendTo sends a request to a region.
func (t *regionTransport) sendTo(region string, r *http.Request) (*http.Response, error) {
	keys, err := t.creds.GetWithContext(&credentials.CredContext{Context: r.Context()})
	if err != nil {
		return nil, err
	}

	r = r.Clone(r.Context())
	old := "." + signedRegion(r) + "."
	if at := strings.LastIndex(r.URL.Host, old); at >= 0 && t.regionalHosts {
		r.URL.Host = r.URL.Host[:at] + "." + region + "." + r.URL.Host[at+len(old):]
		r.Host = r.URL.Host
	}
	return t.RoundTripper.RoundTrip(signer.SignV4(*r, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, region))
}

// signatureRegion finds the region in the signature of a request.
var signatureRegion = regexp.MustCompile(`/([^/]+)/s3/aws4_request`)

// signedRegion returns the region for which a request is signed.
func signedRegion(r *http.Request) string {
	if found := signatureRegion.FindStringSubmatch(r.Header.Get("Authorization")); found != nil {
		return found[1]
	}
	return "us-east-1"
}
