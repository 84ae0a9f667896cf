package archiver

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

const (
	// usersTimeout limits each request about users, because the end of an interval waits for them.
	usersTimeout = 3 * time.Second
	// authRevisionMetric is the revision of users and roles. It is the only sign of a new password in etcd 3.4.
	authRevisionMetric = "etcd_debugging_auth_revision"
	// noUsers is the revision of users and roles in a cluster that has never had any.
	noUsers = 1
)

// users prefers the member's metrics, because AuthStatus adds an entry to the Raft log (A3). They lack whether
// authentication is enabled. But enabling it needs the user root, and disabling it raises the revision.
func (m *etcdMember) users(ctx context.Context) *archive.Users {
	revision := m.authRevision(ctx)
	switch {
	case revision == noUsers:
		return &archive.Users{Revision: revision}
	case revision > 0 && revision == m.stable.Revision:
		return new(m.stable)
	}

	users := m.authStatus(ctx)
	if users == nil {
		users = m.tryLogin(ctx, revision)
	}
	if users == nil {
		return nil
	}

	newRevision := users.Revision != m.lastRevision
	m.lastRevision = users.Revision
	if users.Enabled || newRevision && m.lacksRoot(ctx) {
		m.stable = *users
	}
	return users
}

// lacksRoot reports whether the user root is known not to exist.
func (m *etcdMember) lacksRoot(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, usersTimeout)
	defer cancel()
	_, err := m.client.UserGet(ctx, root)
	return errors.Is(err, rpctypes.ErrUserNotFound)
}

// authRevision returns the revision of users and roles, or 0 if the endpoint does not serve the member's metrics.
func (m *etcdMember) authRevision(ctx context.Context) uint64 {
	ctx, cancel := context.WithTimeout(ctx, usersTimeout)
	defer cancel()
	metrics, err := m.cluster.Metrics(ctx, m.endpoint())
	if err != nil {
		return 0
	}
	return uint64(metrics[authRevisionMetric])
}

// authStatus returns nil if the request fails, as it does with etcd 3.4, and without a login that etcd accepts.
func (m *etcdMember) authStatus(ctx context.Context) *archive.Users {
	ctx, cancel := context.WithTimeout(ctx, usersTimeout)
	defer cancel()
	status, err := m.client.AuthStatus(ctx)
	if err != nil {
		return nil
	}
	return &archive.Users{Revision: status.AuthRevision, Enabled: status.Enabled}
}

// tryLogin determines whether authentication is enabled from how etcd refuses a login without a name. It returns nil
// after any other answer.
func (m *etcdMember) tryLogin(ctx context.Context, revision uint64) *archive.Users {
	ctx, cancel := context.WithTimeout(ctx, usersTimeout)
	defer cancel()
	_, err := m.client.Authenticate(ctx, "", "")
	switch {
	case errors.Is(err, rpctypes.ErrAuthNotEnabled):
		return &archive.Users{Revision: revision}
	case errors.Is(err, rpctypes.ErrAuthFailed):
		return &archive.Users{Revision: revision, Enabled: true}
	}
	return nil
}

// root is the name of the user and of the role that etcd needs to enable authentication.
const root = "root"

// authOf returns the state of authentication in a snapshot.
func authOf(file *snapshot.File, facts snapshot.Facts) (archive.Auth, error) {
	if facts.Auth.Enabled {
		return archive.AuthOn, nil
	}

	var user authpb.User
	err := file.Entries(func(bucket string, k, v []byte) error {
		if bucket != schema.AuthUsersBucket || string(k) != root {
			return nil
		}
		return proto.Unmarshal(v, &user)
	})
	if slices.Contains(user.Roles, root) {
		return archive.AuthReady, err
	}
	return archive.AuthOff, err
}
