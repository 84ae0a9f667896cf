package remedy

import (
	"net/url"
	"os"
	"path/filepath"
)

// Remember records that this user has accepted a run, so that recover may continue it. Without the record, it asks again.
func Remember(run string) {
	if path := recordOf(run); path != "" && os.MkdirAll(filepath.Dir(path), 0o700) == nil {
		_ = os.WriteFile(path, nil, 0o600)
	}
}

// Forget removes the record of a run that has ended.
func Forget(run string) { _ = os.Remove(recordOf(run)) }

func isOwn(run string) bool {
	_, err := os.Stat(recordOf(run))
	return err == nil
}

// recordOf returns the path of the record, or "" if the user has no directory for it.
func recordOf(run string) string {
	dir, err := os.UserCacheDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "etcd-restore", "recover", "run-"+url.QueryEscape(run))
}
