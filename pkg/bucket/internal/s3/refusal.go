package s3

import (
	"net/http"

	"github.com/minio/minio-go/v7"
)

// refusal is the reason why a store has refused a request.
type refusal int

const (
	otherError     refusal = iota // also no error at all
	invalid                       // the store does not accept the request in this form
	notImplemented                // the store lacks the feature
	denied                        // the credentials lack a permission
	badKeys                       // the store does not accept the credentials
	missing                       // the object or its version does not exist
	exists                        // the condition of a write is not met
	locked                        // a lock or a retention protects the object
	conflict                      // another request has written the same name simultaneously
	wrongRegion                   // the bucket is in another region
	full                          // a quota or the disk has no space left
	serverFailed                  // the request may succeed later
)

// refusalOf returns the reason for an error. Providers send the same code with different statuses, such as NotImplemented with
// 400 or 501. So the status only decides if the code is unknown, or missing, as in the response to a HEAD request.
func refusalOf(err error) refusal {
	answer := minio.ToErrorResponse(err)
	switch answer.Code {
	case minio.NotImplemented, minio.MethodNotAllowed:
		return notImplemented
	case minio.AccessDenied:
		return denied
	case "InvalidAccessKeyId", "SignatureDoesNotMatch", "ExpiredToken", "InvalidToken", "InvalidTokenId", "Unauthorized": // the last is R2's
		return badKeys
	case minio.NoSuchKey, minio.NoSuchVersion:
		return missing
	case minio.PreconditionFailed, "FileAlreadyExists":
		return exists
	case "ObjectLockedByBucketPolicy", "FileImmutable", "RetentionPolicyNotMet", "ObjectUnderActiveHold": // R2, OSS, and two of Google
		return locked
	case "ConditionalRequestConflict", "OperationAborted":
		return conflict
	case "PermanentRedirect", "TemporaryRedirect", "IllegalLocationConstraintException", minio.InvalidRegion:
		return wrongRegion
	case minio.AuthorizationHeaderMalformed:
		if answer.Region != "" {
			return wrongRegion
		}
		return badKeys
	case "QuotaExceeded", "XMinioAdminBucketQuotaExceeded", "XMinioStorageFull": // Ceph sends 403, and MinIO 400 and 507
		return full
	case "SlowDown", "ServiceUnavailable", "InternalError":
		return serverFailed
	case minio.NoSuchBucket, minio.NoSuchUpload, "RequestTimeout":
		return otherError
	}
	return refusalOfStatus(answer.StatusCode)
}

func refusalOfStatus(status int) refusal {
	switch status {
	case http.StatusMovedPermanently:
		return wrongRegion
	case http.StatusBadRequest:
		return invalid
	case http.StatusForbidden:
		return denied
	case http.StatusNotFound:
		return missing
	case http.StatusConflict:
		return conflict
	case http.StatusPreconditionFailed:
		return exists
	case http.StatusNotImplemented, http.StatusMethodNotAllowed:
		return notImplemented
	}
	if status >= http.StatusInternalServerError {
		return serverFailed
	}
	return otherError
}

// forbids reports whether a permission or a lock has prevented a write or a deletion.
func (r refusal) forbids() bool { return r == denied || r == locked }
