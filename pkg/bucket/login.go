package bucket

import (
	"os"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/bucket/internal/store"
)

// Identity is what another machine needs to have the same identity in a store, and to trust it.
type Identity = store.Identity

// HasLogin reports whether getenv selects credentials for the store at url. Otherwise a client would look for those of the
// user's default profile, or of the machine.
func HasLogin(url string, getenv func(string) string) bool {
	return slices.ContainsFunc(NamesFor(url).Login, func(name string) bool { return getenv(name) != "" })
}

// WithoutProfiles returns getenv for a client that ignores the user's files with profiles.
func WithoutProfiles(getenv func(string) string) func(string) string {
	return func(name string) string {
		switch name {
		case "AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE":
			return os.DevNull
		case "AWS_PROFILE", "AWS_DEFAULT_PROFILE":
			return ""
		}
		return getenv(name)
	}
}
