package preflight

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/node"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// etcdTokens checks that the new etcd can issue tokens. The restored data is locked until the commit point (I7), and
// the nodes log in with a password. Data with users of its own is not locked.
func (s *subject) etcdTokens(ctx context.Context) []Finding {
	e := s.nextEtcd()
	if e.Err != nil {
		return skip("there is no etcd to check, see EtcdManifest")
	}

	flag, err := e.Flags.Get("auth-token")
	switch {
	case e.FlagsErr != nil && (err != nil || flag.Source == staticpod.FromDefault):
		return skip("--auth-token is not known, see EtcdFlags")
	case err != nil:
		return warn(fmt.Errorf("etcd may not be able to issue the tokens that the restore needs: %w", err))
	case flag.Source == staticpod.FromDefault:
		return nil
	}

	why := s.whyNoTokens(&e, flag.Value)
	if why == "" || s.hasOwnUsers(ctx) {
		return nil
	}
	return bad(hint.New(fmt.Errorf("%w: etcd cannot issue tokens, because --auth-token %s. The restore has to log in to the new etcd", ErrNode, why),
		"remove this setting from %s, or from the file that it reads; it has no effect while authentication is disabled", hint.Path(e.File.Path)))
}

// whyNoTokens returns why an etcd with this value of --auth-token issues no usable token, or "" if it issues one.
func (s *subject) whyNoTokens(e *node.Etcd, value string) string {
	kind, rest, _ := strings.Cut(value, ",")
	switch kind {
	case "simple":
		return ""
	case "":
		return "is empty"
	case "jwt":
	default:
		return fmt.Sprintf("has the unknown type %q", kind)
	}

	options := map[string]string{}
	for option := range strings.SplitSeq(rest, ",") {
		name, value, _ := strings.Cut(option, "=")
		options[name] = value
	}

	if ttl, err := time.ParseDuration(options["ttl"]); err == nil && ttl < time.Second { // etcd rounds the end of a token down to seconds
		return fmt.Sprintf("has ttl=%s, so that its tokens expire before they are used", ttl)
	}

	key := options["priv-key"]
	if key == "" {
		return "has no priv-key, so that it can only verify them"
	}
	path, err := e.File.Manifest.HostPath(e.Container, key)
	if err != nil { // the key may be in the image, or in another kind of volume
		return ""
	}

	info, err := os.Stat(s.Node.Path(path))
	empty := err == nil && info.Size() == 0
	if errors.Is(err, fs.ErrNotExist) || empty {
		return fmt.Sprintf("has the priv-key %q, which is missing or empty", path)
	}
	return ""
}

// hasOwnUsers reports whether the snapshot is known to have users of its own.
func (s *subject) hasOwnUsers(ctx context.Context) bool {
	if s.Snapshot.Excerpt != nil {
		return s.Snapshot.Excerpt.OwnUsers
	}
	return s.contents(ctx).ownUsers
}
