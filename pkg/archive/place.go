package archive

import (
	"fmt"
	"path"
	"strings"
	"unicode"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

const (
	maxKey  = 1024 // maximum length of an object name in a store, in bytes
	maxName = 160  // maximum length of a name within an archive, in bytes
)

// checkPrefix returns an error for a URL under which some stores do not find objects again. Stores that
// keep objects as files drop an empty part of the prefix and resolve "..", and listings cannot contain
// control characters. Call it only for a new archive: if there is one at this URL, its store supports the
// prefix.
func checkPrefix(url string) error {
	directory, err := bucket.Directory(url)
	if err != nil {
		return err
	}
	if directory != "" {
		return nil
	}

	scheme, place, _ := strings.Cut(url, "://")
	name, prefix, _ := strings.Cut(place, "/")
	prefix = strings.Trim(prefix, "/")

	var why, next string
	clean := cleanPrefix(prefix)
	switch {
	case strings.ContainsFunc(prefix, unicode.IsControl):
		why = "has control characters in its prefix"
		next = "give a URL without them"
	case len(prefix) > maxKey-maxName:
		why = "is too long for object names"
		next = "give a shorter prefix"
	case clean == prefix:
		return nil
	case strings.Contains(prefix, "//"):
		why = "has an empty part in its prefix"
		next = "check whether a variable is empty, or give " + hint.Path(scheme+"://"+name+"/"+clean)
	default:
		why = "has . or .. in its prefix"
		next = "give " + hint.Path(scheme+"://"+name+"/"+clean)
	}
	return hint.New(fmt.Errorf("%w: %q %s, and many object storage services would not find the archive again", bucket.ErrURL, url, why), "%s", next)
}

// cleanPrefix returns the prefix as a store that keeps objects as files would change it.
func cleanPrefix(prefix string) string { return path.Clean("/" + prefix)[1:] }
