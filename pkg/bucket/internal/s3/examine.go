package s3

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
	"github.com/etcd-restore/etcd-restore/pkg/shellword"
)

// Examine implements store.Examined.
func (b *bucket) Examine(ctx context.Context, e store.Examination) []store.Risk {
	versioning, err := b.client.GetBucketVersioning(ctx, b.name)
	state, versioningUnknown := versioning.Status, b.reason(ctx, err)
	risks := b.expiry(ctx, e.Names, state == "" && versioningUnknown == "")
	switch {
	case versioningUnknown != "":
		risks = append(risks, store.Risk{Kind: store.RiskNoVersions, Unknown: versioningUnknown})
	case state != minio.Enabled && b.softDeletes():
		risks = append(risks, store.Risk{Kind: store.RiskNoVersions, Unknown: softDelete})
	case state != minio.Enabled:
		risks = append(risks, store.Risk{
			Kind: store.RiskNoVersions, Text: "the bucket does not keep earlier versions, so objects that are overwritten or deleted are lost",
			Fix: b.command("put-bucket-versioning", "--versioning-configuration", "Status=Enabled"),
		})
	}
	risks = append(risks, b.retention(ctx)...)
	if e.Credentials {
		risks = append(risks, b.mayDelete(ctx, state, versioningUnknown)...)
	}
	return risks
}

const softDelete = "the store may keep deleted objects for some time, which this protocol does not show"

// softDeletes reports whether the store may keep deleted objects that no request for versions returns.
func (b *bucket) softDeletes() bool {
	return strings.HasSuffix(b.endpoint.Hostname(), ".googleapis.com")
}

// reason returns why a setting could not be read, or "" if err is nil.
func (b *bucket) reason(ctx context.Context, err error) string {
	answer := minio.ToErrorResponse(err)
	switch {
	case err == nil:
		return ""
	case ctx.Err() != nil:
		return "the store did not answer in time"
	case answer.StatusCode == http.StatusForbidden:
		return "the credentials do not allow reading this"
	case answer.StatusCode == http.StatusNotImplemented, answer.StatusCode == http.StatusMethodNotAllowed, errors.As(err, new(xml.UnmarshalError)):
		return "the store does not support this request"
	case answer.StatusCode != 0 && answer.Code != "":
		return "the store answers " + answer.Code
	}
	return err.Error()
}

// command returns a command of the AWS CLI for this bucket.
func (b *bucket) command(action string, arguments ...string) string {
	words := []string{"aws", "s3api", action, "--bucket", b.name}
	if !amazon(b.endpoint.Hostname()) {
		words = append(words, "--endpoint-url", b.endpoint.String())
	}
	words = append(words, arguments...)
	for i, word := range words {
		words[i] = shellword.Quote(word)
	}
	return strings.Join(words, " ")
}

// amazon reports whether the AWS CLI finds the store without an endpoint.
func amazon(host string) bool {
	return strings.HasSuffix(host, ".amazonaws.com") || strings.HasSuffix(host, ".amazonaws.com.cn")
}

// expiry returns the risks from lifecycle rules. Without versions, rules for them have no effect.
func (b *bucket) expiry(ctx context.Context, names []string, unversioned bool) (risks []store.Risk) {
	config, err := b.client.GetBucketLifecycle(ctx, b.name)
	why := b.reason(ctx, err)
	switch {
	case minio.ToErrorResponse(err).Code == "NoSuchLifecycleConfiguration":
		return nil
	case err == nil && slices.ContainsFunc(config.Rules, func(r lifecycle.Rule) bool { return r.Status != "Enabled" && r.Status != "Disabled" }):
		why = "the store describes its rules in a format of its own" // such as Google's
	}
	if why != "" {
		return []store.Risk{{Kind: store.RiskExpiry, Unknown: why}, {Kind: store.RiskVersionExpiry, Unknown: why}}
	}
	var harmful []string // IDs
	for _, r := range config.Rules {
		which, applies := b.applies(r, names)
		if !applies {
			continue
		}
		found := len(risks)
		if when := expires(r); when != "" {
			risks = append(risks, store.Risk{Kind: store.RiskExpiry, Text: fmt.Sprintf("the lifecycle rule %q deletes %s %s", r.ID, which, when)})
		} else if to := r.Transition; isCold(to.StorageClass) {
			risks = append(risks, store.Risk{Kind: store.RiskExpiry, Text: fmt.Sprintf("the lifecycle rule %q moves %s to %s, where they cannot be read", r.ID, which, to.StorageClass)})
		}
		if to := r.NoncurrentVersionTransition; isCold(to.StorageClass) && int(to.NoncurrentDays) < store.NoticeDays && !unversioned {
			risks = append(risks, store.Risk{Kind: store.RiskVersionExpiry, Text: fmt.Sprintf("the lifecycle rule %q moves earlier versions of %s to %s, where they cannot be read", r.ID, which, to.StorageClass)})
		}
		if when := versionsExpire(r); when != "" && !unversioned {
			risks = append(risks, store.Risk{Kind: store.RiskVersionExpiry, Text: fmt.Sprintf("the lifecycle rule %q removes earlier versions of %s %s", r.ID, which, when)})
		}
		if len(risks) > found {
			harmful = append(harmful, r.ID)
		}
	}
	for i := range risks {
		risks[i].Fix = b.withoutRules(harmful, len(config.Rules))
	}
	return risks
}

// applies reports whether a rule applies to some of the names, and returns to which objects.
func (b *bucket) applies(r lifecycle.Rule, names []string) (which string, applies bool) {
	f := r.RuleFilter
	larger, smaller := max(f.ObjectSizeGreaterThan, f.And.ObjectSizeGreaterThan), max(f.ObjectSizeLessThan, f.And.ObjectSizeLessThan)
	if r.Status != "Enabled" || !f.Tag.IsEmpty() || len(f.And.Tags) > 0 { // objects of an archive have no tags
		return "", false
	}
	which = "objects of the archive"
	if larger > 0 {
		which += fmt.Sprintf(" with more than %d bytes", larger)
	}
	if smaller > 0 {
		which += fmt.Sprintf(" with less than %d bytes", smaller)
	}
	prefix := cmp.Or(r.Prefix, f.Prefix, f.And.Prefix)
	return which, slices.ContainsFunc(names, func(name string) bool {
		name = b.prefix + name
		return strings.HasPrefix(name, prefix) || strings.HasSuffix(name, "/") && strings.HasPrefix(prefix, name)
	})
}

// isCold reports whether objects of a storage class can only be read after a request, and hours later.
func isCold(class string) bool { return class == "GLACIER" || class == "DEEP_ARCHIVE" }

// expires returns when a rule deletes objects, or "" if it does not.
func expires(r lifecycle.Rule) string {
	days := int(r.Expiration.Days)
	if days == 0 {
		days = r.AllVersionsExpiration.Days
	}
	switch {
	case days > 0:
		return fmt.Sprintf("%d days after they were written", days)
	case !r.Expiration.IsDateNull():
		return "on " + r.Expiration.Date.Format("2006-01-02")
	}
	return ""
}

// versionsExpire returns when a rule removes versions that were overwritten or deleted, or "" if that is late enough.
func versionsExpire(r lifecycle.Rule) string {
	days, newer := int(r.NoncurrentVersionExpiration.NoncurrentDays), r.NoncurrentVersionExpiration.NewerNoncurrentVersions
	switch deleted := r.DelMarkerExpiration.Days; {
	case (days > 0 || newer > 0) && days < store.NoticeDays:
		text := fmt.Sprintf("%d days after a change", days)
		if newer > 0 {
			text += fmt.Sprintf(", except the newest %d", newer)
		}
		return text
	case deleted > 0 && deleted < store.NoticeDays:
		return fmt.Sprintf("%d days after a deletion", deleted)
	}
	return ""
}

// withoutRules returns the command that removes lifecycle rules, and leaves the others of the bucket unchanged.
func (b *bucket) withoutRules(ids []string, all int) string {
	if len(ids) == all {
		return b.command("delete-bucket-lifecycle")
	}
	var others []string
	for _, id := range ids {
		if id == "" {
			others = append(others, "ID")
			continue
		}
		text, _ := json.Marshal(id) // this cannot fail
		others = append(others, "ID != `"+strings.ReplaceAll(string(text), "`", "\\`")+"`")
	}
	return b.command("get-bucket-lifecycle-configuration", "--output", "json", "--query", "{Rules: Rules[?"+strings.Join(others, " && ")+"]}") +
		" | " + b.command("put-bucket-lifecycle-configuration", "--lifecycle-configuration", "file:///dev/stdin")
}

// retention returns the risk that versions can be removed at any time.
func (b *bucket) retention(ctx context.Context) []store.Risk {
	_, mode, _, _, err := b.client.GetObjectLockConfig(ctx, b.name)
	switch {
	case err != nil && minio.ToErrorResponse(err).Code != "ObjectLockConfigurationNotFoundError":
		return []store.Risk{{Kind: store.RiskNoRetention, Unknown: b.reason(ctx, err)}}
	case mode != nil && mode.IsValid():
		return nil
	case b.softDeletes():
		return []store.Risk{{Kind: store.RiskNoRetention, Unknown: softDelete}}
	}
	rule := fmt.Sprintf(`{"ObjectLockEnabled":"Enabled","Rule":{"DefaultRetention":{"Mode":"GOVERNANCE","Days":%d}}}`, store.NoticeDays)
	return []store.Risk{{
		Kind: store.RiskNoRetention, Text: "the bucket has no default retention, so all versions of its objects can be deleted at any time",
		Fix: b.command("put-object-lock-configuration", "--object-lock-configuration", rule),
	}}
}

// mayDelete returns the risk that the credentials allow deleting objects permanently. It deletes an object that does
// not exist, because the store checks the permission anyway. In a bucket with versions, that would create a delete
// marker. So the request names a version there, for which stores create none.
func (b *bucket) mayDelete(ctx context.Context, state, versioningUnknown string) []store.Risk {
	if versioningUnknown != "" {
		return []store.Risk{{Kind: store.RiskMayDelete, Unknown: "it is not known whether the bucket keeps versions"}}
	}
	var opts minio.RemoveObjectOptions
	if state != "" {
		opts.VersionID = "null"
	}
	err := b.client.RemoveObject(ctx, b.name, b.prefix+"may-delete-"+rand.Text(), opts)
	switch {
	case minio.ToErrorResponse(err).StatusCode == http.StatusForbidden:
		return nil
	case err != nil:
		return []store.Risk{{Kind: store.RiskMayDelete, Unknown: b.reason(ctx, err)}}
	}
	return []store.Risk{{
		Kind: store.RiskMayDelete, Text: "the credentials of the archiver allow deleting the archive permanently: see Required permissions in docs/stores.md",
	}}
}
