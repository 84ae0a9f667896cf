package s3test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"regexp"
	"strings"
)

var authorization = regexp.MustCompile(`^AWS4-HMAC-SHA256 Credential=(.+)/(\d{8})/([^/]+)/(\w+)/aws4_request, SignedHeaders=([^,]+), Signature=(\w+)$`)

// Signed returns the ID of the access key that signed a request, and the region. Both are "" if the signature is
// invalid for this secret, host and path. payload is the digest of the body; "" means the one in the header.
func Signed(r *http.Request, secret, payload string) (id, region string) {
	fields := authorization.FindStringSubmatch(r.Header.Get("Authorization"))
	if fields == nil {
		return "", ""
	}
	headers := ""
	for name := range strings.SplitSeq(fields[5], ";") {
		value := strings.Join(r.Header.Values(name), ",")
		if name == "host" {
			value = r.Host
		}
		headers += name + ":" + strings.TrimSpace(value) + "\n"
	}
	if payload == "" {
		payload = r.Header.Get("X-Amz-Content-Sha256")
	}
	query := strings.ReplaceAll(r.URL.Query().Encode(), "+", "%20")
	request := strings.Join([]string{r.Method, r.URL.EscapedPath(), query, headers, fields[5], payload}, "\n")
	scope := fields[2] + "/" + fields[3] + "/" + fields[4] + "/aws4_request"
	key := []byte("AWS4" + secret)
	for part := range strings.SplitSeq(scope, "/") {
		key = sign(key, part)
	}
	sum := sha256.Sum256([]byte(request))
	text := strings.Join([]string{"AWS4-HMAC-SHA256", r.Header.Get("X-Amz-Date"), scope, hex.EncodeToString(sum[:])}, "\n")
	if hex.EncodeToString(sign(key, text)) != fields[6] {
		return "", ""
	}
	return fields[1], fields[3]
}

func sign(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}
