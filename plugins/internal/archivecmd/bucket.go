package archivecmd

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// Bucket opens the bucket at a URL with the flags of a, but with the credentials and settings in getenv.
func (a *Access) Bucket(ctx context.Context, url string, getenv func(string) string) (bucket.Bucket, error) {
	own := *a
	own.variables = &variables{values: map[string]string{}}
	for _, name := range append(WritingVariables(), CustomerKeyVariable) {
		own.variables.values[name] = getenv(name)
	}
	store, err := own.store(url)
	if err != nil {
		return nil, err
	}
	store.Getenv = getenv
	store.Unencrypted = nil
	return bucket.Open(ctx, url, store)
}

// WritingVariables returns the environment variables for the fields of Writing.
func WritingVariables() []string { return []string{SSEVariable, sseKeyVariable, limitVariable} }

// DestinationEnvironment returns the environment with which archive copy opens the destination.
func DestinationEnvironment(from, to string) func(string) string {
	_, destination := new(Access).forCopy(from, to)
	return destination.getenv
}

// ForDestination returns the settings with which archive copy opens the destination.
func (a *Access) ForDestination(from, to string) *Access {
	_, destination := a.forCopy(from, to)
	return destination
}

// Settings returns the environment variables with which another machine finds the store at url. They contain no secrets.
// A directory has none.
func (a *Access) Settings(url string) map[string]string {
	settings, _ := bucket.SettingsFor(url, a.getenv) // Open reports invalid settings
	return settings
}
