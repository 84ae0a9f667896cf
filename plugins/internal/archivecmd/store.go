package archivecmd

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"regexp"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/pflag"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Writing contains the settings for writing to an S3 store. Commands without these flags use the environment
// variables.
type Writing struct {
	SSE         string
	SSEKeyID    string
	LimitUpload string
}

const (
	// SSEVariable is the environment variable for --sse.
	SSEVariable     = "ETCDCTL_SSE"
	sseKeyVariable  = "ETCDCTL_SSE_KMS_KEY_ID"
	limitVariable   = "ETCDCTL_LIMIT_UPLOAD"
	customerKeyName = "sse-c-key"
	// CustomerKeyVariable is the environment variable for the path of a customer key (SSE-C), or for the key
	// in base64.
	CustomerKeyVariable = "ETCDCTL_SSE_C_KEY"
)

// AddFlags adds the flags to fs.
func (w *Writing) AddFlags(fs *pflag.FlagSet) {
	fs.StringVar(&w.SSE, "sse", "", "S3 server-side encryption: `AES256`, aws:kms or "+NoEncryption+" (default: $"+SSEVariable+")")
	fs.StringVar(&w.SSEKeyID, "sse-kms-key-id", "", "`ID` of the key for --sse aws:kms (default: $"+sseKeyVariable+")")
	fs.StringVar(&w.LimitUpload, "limit-upload", "", "maximum KiB per second for snapshots, or a `RATE` such as 2MiB; changes are never delayed, and snapshots get the rest (default: $"+limitVariable+")")
}

// Arguments returns the flags with which another archiver uses the same settings.
func (w *Writing) Arguments() (args []string) {
	for _, f := range []struct{ flag, value string }{
		{"--sse", cmp.Or(w.SSE, os.Getenv(SSEVariable))},
		{"--sse-kms-key-id", cmp.Or(w.SSEKeyID, os.Getenv(sseKeyVariable))},
		{"--limit-upload", cmp.Or(w.LimitUpload, os.Getenv(limitVariable))},
	} {
		if f.value != "" {
			args = append(args, f.flag, f.value)
		}
	}
	return args
}

// NoEncryption is the value of --sse with which the user accepts a copy that is less protected than its source.
const NoEncryption = "none"

// encryption returns the value of --sse, or of its variable.
func (a *Access) encryption() string { return cmp.Or(a.SSE, a.getenv(SSEVariable)) }

// EncryptionAdvice returns how the user gives the copy at url an encryption. sse says how to set that of --sse.
func EncryptionAdvice(url, sse string) string {
	if bucket.NamesFor(url).Prefix != s3Prefix {
		return "only S3 object storage has that encryption: copy to such a bucket, or use an archive with a key"
	}
	return "set " + toPrefix + CustomerKeyVariable + " to the file with a key for the copy, or " + sse
}

// store returns the settings for the S3 store at a URL: those of the AWS CLI, and the flags.
func (a *Access) store(url string) (o bucket.S3Options, err error) {
	directory, err := bucket.Directory(url)
	if err != nil {
		return o, err
	}
	if directory != "" {
		if a.Writing != (Writing{}) && a.Writing != (Writing{SSE: NoEncryption}) {
			return o, exitcode.Usage(fmt.Errorf("--sse and --limit-upload are for S3 object storage, but %s is a directory", url))
		}
		return o, a.checkSetting(directory)
	}

	o.Getenv = a.getenv
	if kind := a.encryption(); kind != NoEncryption {
		o.Encryption.Kind = kind
		o.Encryption.KeyID = cmp.Or(a.SSEKeyID, a.getenv(sseKeyVariable))
	}
	o.Unencrypted = func() {
		a.warn("warning: the object storage ignores the request to encrypt: at most, objects in %s are encrypted with the key of the archive", url)
	}
	if o.Encryption.CustomerKey, err = a.CustomerKey(); err != nil {
		return o, err
	}

	o.UploadLimit, err = rate(cmp.Or(a.LimitUpload, a.getenv(limitVariable)))
	return o, err
}

// CustomerKey returns the key for SSE-C, which each request contains, or nil if there is none.
func (a *Access) CustomerKey() ([]byte, error) {
	given := cmp.Or(a.CustomerKeyFile, a.getenv(CustomerKeyVariable))
	if given == "" {
		return nil, nil
	}
	key, err := bounded.ReadFile(given, bounded.Credential)
	if errors.Is(err, fs.ErrNotExist) && customerKey.MatchString(given) { // CI systems pass the key itself
		return bucket.ParseCustomerKey([]byte(given))
	}
	if err != nil {
		return nil, exitcode.Usage(output.WithHint(fmt.Errorf("--%s: %w", customerKeyName, err), "give the file with the key of the archive: 32 bytes, or their base64"))
	}
	return bucket.ParseCustomerKey(key)
}

// customerKey matches a key in base64.
var customerKey = regexp.MustCompile(`^[A-Za-z0-9+/]{43}=\s*$`)

// rate parses a number of bytes per second. Without a unit, the number is in KiB.
func rate(text string) (int64, error) {
	if text == "" {
		return 0, nil
	}

	unit := strings.TrimSuffix(text, "/s")
	if _, err := strconv.ParseFloat(unit, 64); err == nil {
		unit += "KiB"
	}
	n, err := humanize.ParseBytes(unit)
	if err != nil || n < 1<<10 || n > math.MaxInt64 {
		return 0, exitcode.Usage(output.WithHint(fmt.Errorf("--limit-upload must be a number of KiB per second, at least 1, or have a unit, not %q", text), "give a value such as 500, 2MiB or 10MB"))
	}
	return int64(n), nil
}
