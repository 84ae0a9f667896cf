package azure

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/xml"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/runtime"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

// answer is an error that Azure returned.
type answer struct {
	status int            // HTTP status; 0: there was no response
	code   bloberror.Code // "" if there is none
	text   string         // in one line, unlike the text of an azcore.ResponseError
	skew   time.Duration  // between the clocks of Azure and of this machine
}

func answerOf(err error) answer {
	refused := (*azcore.ResponseError)(nil)
	if !errors.As(err, &refused) {
		return answer{text: strings.Join(strings.Fields(err.Error()), " ")}
	}

	a := answer{status: refused.StatusCode, code: bloberror.Code(refused.ErrorCode)}
	a.text = strings.TrimSpace(fmt.Sprint(a.status, " ", cmp.Or(string(a.code), http.StatusText(a.status))))
	if r := refused.RawResponse; r != nil {
		if date, err := http.ParseTime(r.Header.Get("Date")); err == nil {
			a.skew = time.Since(date).Abs()
		}
		var page struct{ Message string }
		if body, err := runtime.Payload(r); err == nil && xml.Unmarshal(body, &page) == nil && page.Message != "" {
			message, _, _ := strings.Cut(page.Message, "\n") // the next lines identify the request
			a.text += ": " + strings.TrimRight(message, ". \r")
		}
	}
	return a
}

const (
	maxSkew = 15 * time.Minute // Azure accepts no request whose date differs by more, so the hint then names the clock
	role    = "Storage Blob Data Contributor"
)

// explain adds the URL, the sentinel and a hint to an error of the store.
func (b *bucket) explain(ctx context.Context, name string, err error) error {
	switch {
	case err == nil, errors.Is(err, store.ErrExists), errors.Is(err, store.ErrDenied), errors.Is(err, store.ErrSetting):
		return err
	case ctx.Err() != nil:
		return ctx.Err()
	}

	at := b.objectURL(name)
	a := answerOf(err)
	account := b.settings.account
	denied := fmt.Errorf("%s: %w: %s", at, store.ErrDenied, a.text)
	switch a.code {
	case bloberror.BlobNotFound:
		return fmt.Errorf("%w: %s", store.ErrNotFound, at)
	case bloberror.ContainerNotFound:
		return hint.New(fmt.Errorf("%w: there is no container %s in the storage account %s", store.ErrURL, b.name, account),
			"check its name; to create it: az storage container create --account-name %s --name %s", account, b.name)
	case bloberror.BlobArchived, bloberror.BlobBeingRehydrated:
		return hint.New(fmt.Errorf("%s: %w: %s", at, errArchived, a.text), "change its tier to Hot, and wait until Azure has moved it, which takes hours: %s", b.rehydrate(name))
	case bloberror.BlobImmutableDueToPolicy:
		return hint.New(denied, "an immutability policy protects this object for a period that counts from its upload, also in a new copy of old data: wait until it ends, or give a longer --keep")
	case "BlobImmutableDueToLegalHold":
		return hint.New(denied, "a legal hold protects this object: it cannot be deleted until the hold is cleared")
	case bloberror.AuthorizationPermissionMismatch, bloberror.InsufficientAccountPermissions:
		return hint.New(denied, "these credentials need the role %s for the container, or a SAS token with the permissions rcwl, and d to delete", role)
	case bloberror.AuthorizationFailure:
		if strings.Contains(a.text, "failed to authenticate") { // Azurite's response to a wrong key
			break
		}
		return hint.New(denied, "allow this machine in the network settings of the storage account %s, and check what the SAS token permits", account)
	case "KeyBasedAuthenticationNotPermitted":
		if b.settings.fromString {
			return hint.New(denied, "this storage account accepts no keys: unset %s, set %s, and log in: az login", connectionVariable, accountVariable)
		}
		return hint.New(denied, "this storage account accepts no keys: unset %s, and log in: az login", keyVariable)
	}

	switch {
	case (a.status == http.StatusForbidden || a.status == http.StatusUnauthorized) && a.skew > maxSkew:
		return hint.New(denied, "the clock of this machine is wrong, so set it: chronyc makestep")
	case a.status == http.StatusForbidden, a.status == http.StatusUnauthorized:
		return hint.New(denied, "%s", b.settings.check())
	case a.status != 0:
		return fmt.Errorf("%s: %s", at, a.text)
	}

	if unknown := (x509.UnknownAuthorityError{}); errors.As(err, &unknown) {
		return hint.New(fmt.Errorf("%s: %w", b.url, unknown), "trust the CA that signed the storage server's certificate: export %s=FILE", caVariable)
	}
	if dns := (*net.DNSError)(nil); errors.As(err, &dns) && dns.IsNotFound {
		return hint.New(fmt.Errorf("%s: %w", b.url, dns), "is there a storage account %s? Check %s, and the network", account, b.settings.source(accountVariable))
	}
	if failed := (*url.Error)(nil); errors.As(err, &failed) {
		return hint.New(fmt.Errorf("%s: %w", b.url, failed.Err), "check the network, and %s", b.settings.source(endpointVariable))
	}
	return fmt.Errorf("%s: %w", at, err)
}
