package etcdclient

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
)

// Errors of a connection.
var (
	// ErrCertificate is returned if a certificate or key file cannot be used, or if the client or the server
	// refuses the other's certificate.
	ErrCertificate = reason.New(reason.EtcdCertificate, "certificate")
	// ErrUnreachable is returned if an endpoint does not answer, or if it is not an etcd that serves clients.
	ErrUnreachable = reason.New(reason.EtcdUnreachable, "unreachable")
	// ErrDenied is returned if the member refuses the user, the password or the token, or if the user lacks
	// the permission.
	ErrDenied = reason.New(reason.EtcdDenied, "denied")
)

// Errors of the choice of a member.
var (
	// ErrLearner is returned if only learners answer. Their snapshots may lack many writes.
	ErrLearner = errors.New("only learners answer")
	// ErrDifferentClusters is returned if the endpoints belong to more than one cluster. Their revisions
	// cannot be compared.
	ErrDifferentClusters = errors.New("endpoints of different clusters")
)

// Errors of a snapshot stream.
var (
	// ErrStalled is returned if a member sends nothing until the stall timeout.
	ErrStalled = errors.New("snapshot stream stalled")
	// ErrBroken is returned if the stream is not a complete snapshot: data or the digest at its end is
	// missing.
	ErrBroken = errors.New("snapshot stream broken")
	// ErrDigest is returned if the data does not match the SHA-256 that the member sent.
	ErrDigest = errors.New("snapshot does not match its SHA-256")
)

// Explain returns an error for err, which the client from Raw has returned, in the form of all errors of c:
// it contains what failed, where and why, and has the next step as a hint. Explain may connect again to
// find the reason. It returns nil if err is nil.
func (c *Client) Explain(ctx context.Context, endpoint string, err error) error {
	if err == nil {
		return nil
	}

	m, unreachable := c.member(endpoint)
	if unreachable != nil {
		return unreachable
	}
	return m.explain(ctx, err)
}

// explain returns an error for err, which a call has returned. It contains what failed, where and why, and
// has the next step as a hint.
func (m *member) explain(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return fmt.Errorf("%s: %w", m.endpoint, ctx.Err())
	}

	why := messageOf(err)
	if denied := m.denied(why); denied != nil {
		return fmt.Errorf("%s: %w", m.endpoint, denied)
	}

	answered := strings.HasPrefix(why, "etcdserver: ")
	switch {
	case answered && status.Code(err) == codes.Unavailable:
		slow := hint.New(reason.Relayed(errors.New(why)), "try again; if it fails again, look for slow disks in the logs of the members")
		if later := m.askAgain(ctx, slow); later != nil {
			return fmt.Errorf("%s: %w", m.endpoint, later)
		}
		return fmt.Errorf("%s: %w", m.endpoint, slow)
	case strings.Contains(why, "not supported for learner"):
		return m.cfg.advise(fmt.Errorf("%s: %w: %s", m.endpoint, ErrLearner, why), "give the endpoint of a voting member", "--endpoints https://HOST:"+clientPort)
	case answered, !disconnected(err):
		return fmt.Errorf("%s: %w", m.endpoint, reason.Relayed(errors.New(why)))
	}

	// gRPC returns only a text, which often describes a symptom: "broken pipe" if the server has refused the
	// certificate.
	unknown := hint.New(fmt.Errorf("%w: %w", ErrUnreachable, reason.Relayed(errors.New(why))), "find the reason in the log of that etcd")
	if !speaksGRPC(err) {
		unknown = m.cfg.notEtcd()
	}
	if cause := m.diagnose(ctx, why); cause != nil {
		return fmt.Errorf("%s: %w", m.endpoint, cause)
	}
	return fmt.Errorf("%s: %w", m.endpoint, unknown)
}

// denied returns an error if why shows that the member refuses this user, or nil. It compares the text,
// because servers before 3.6 send some of these errors without the code that etcd's client checks.
func (m *member) denied(why string) error {
	has := func(texts ...string) bool {
		return slices.ContainsFunc(texts, func(text string) bool { return strings.Contains(why, text) })
	}

	err := fmt.Errorf("%w: %s", ErrDenied, why)
	lacksRights := has("user name is empty", "user name not found", "permission denied")
	switch {
	case has("authentication failed"):
		return m.cfg.advise(reason.With(err, reason.WrongPassword), "check the user and the password", "--user NAME --password PASSWORD")
	case has("auth token") && m.cfg.Token != "":
		return m.cfg.advise(err, "get a new token", "--auth-jwt-token TOKEN")
	case has("auth token"):
		return hint.New(err, "try again: it logs in once more")
	case lacksRights && m.cfg.Found:
		return hint.New(err, "save a snapshot as a user with the role root: %s", hint.SnapshotX("save", "snapshot.db").Flag("user", "root:PASSWORD"))
	case lacksRights:
		return m.cfg.advise(err, "log in as a user with the role root", "--user root:PASSWORD")
	}
	return nil
}

// advise returns err with a hint: what to do, and the flags that do it when the user adds them to the
// command. The flags are left out if the settings were found on this machine.
func (c Config) advise(err error, what, flags string) error {
	if c.Found {
		return hint.New(err, "%s", what)
	}
	return &advised{hint.New(err, "%s: %s", what, flags), what, flags}
}

// advised is an error whose hint ends with flags.
type advised struct {
	error
	what, flags string
}

func (a *advised) Unwrap() error { return a.error }

// Advice returns both parts of the hint, for commands that take the endpoint in another way.
func (a *advised) Advice() (what, flags string) { return a.what, a.flags }

// notEtcd is the error of an endpoint where another program serves.
func (c Config) notEtcd() error {
	return c.advise(fmt.Errorf("%w: not an etcd that serves clients", ErrUnreachable), "give the URL at which etcd serves clients", "--endpoints https://HOST:"+clientPort)
}

// disconnected reports whether err is an error of the connection, or comes from a server that is not an etcd.
func disconnected(err error) bool {
	code := status.Code(err)
	serverTimeout := messageOf(err) == context.DeadlineExceeded.Error() // etcd 3.4 returns its own timeout without a code
	timedOut := code == codes.DeadlineExceeded || serverTimeout || errors.Is(err, context.DeadlineExceeded)
	return code == codes.Unavailable || timedOut || !speaksGRPC(err)
}

// speaksGRPC reports whether err can come from an etcd. It returns false for the errors of other servers.
func speaksGRPC(err error) bool {
	return status.Code(err) != codes.Unimplemented &&
		!slices.ContainsFunc([]string{"looked like an HTTP/1.1 header", "unexpected HTTP status code", "ALPN"}, func(text string) bool { return strings.Contains(err.Error(), text) })
}

// messageOf returns the text of an error without gRPC's wrapping.
func messageOf(err error) string {
	s, ok := status.FromError(err)
	if !ok {
		return err.Error()
	}
	if inner, wrapped := strings.CutPrefix(s.Message(), "connection error: desc = "); wrapped {
		return strings.Trim(inner, `"`)
	}
	return s.Message()
}
