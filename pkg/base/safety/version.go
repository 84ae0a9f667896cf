package safety

import (
	"fmt"
	"strings"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// NewestEtcd is the newest minor version of etcd whose files this program reads and writes.
const NewestEtcd = "3.7"

// NotTooNew refuses an etcd whose files may have an unknown format: a minor version after NewestEtcd, or an alpha. It
// accepts nil, which is an unknown version.
func NotTooNew(v *semver.Version) error {
	if v == nil {
		return nil
	}
	if strings.HasPrefix(string(v.PreRelease), "alpha") {
		return hint.New(fmt.Errorf("%w: etcd %s is an alpha version, whose files are not supported", ErrVersion, v), "use the etcdutl of that version")
	}
	return MinorNotTooNew("etcd "+v.String(), notation.MinorVersion(v))
}

// MinorNotTooNew refuses a minor version of etcd after NewestEtcd. what names the thing that has this version.
func MinorNotTooNew(what, minor string) error {
	if !notation.IsMinorBefore(NewestEtcd, minor) {
		return nil
	}
	return hint.New(fmt.Errorf("%w: %s is newer than %s, the last supported version", ErrVersion, what, NewestEtcd),
		"install a later release of this program, or use the etcdutl of version %s", minor)
}

// SuitsRestore refuses an etcd that is too new, or that can lose the raised revision. The parameter settings names the
// place of its image.
func SuitsRestore(v *semver.Version, settings string) error {
	if err := NotTooNew(v); err != nil {
		return err
	}
	return KeepsRevision(v, settings)
}
