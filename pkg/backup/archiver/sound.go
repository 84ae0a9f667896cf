package archiver

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/etcdclient"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
)

// soundMembers returns the members whose data no alarm CORRUPT may concern. No other member is watched or saved.
func soundMembers(ctx context.Context, c *etcdclient.Client, members []etcdclient.MemberStatus) []etcdclient.MemberStatus {
	return slices.DeleteFunc(slices.Clone(members), func(s etcdclient.MemberStatus) bool { return c.StateAt(ctx, s).Corrupt() })
}

// addSound adds the endpoint of a sound member from the member list of suspect, or returns an error.
func (e *etcd) addSound(ctx context.Context, suspect etcdclient.MemberStatus) error {
	sound, found := e.FindSound(ctx, suspect)
	if !found || e.dial == nil || slices.Contains(e.endpoints, sound.Endpoint) {
		return errCorrupt(suspect.Endpoint)
	}
	return e.replace(append(slices.Clone(e.endpoints), sound.Endpoint))
}

// errCorrupt returns the error for a member, or its snapshot, whose data must not be archived.
func errCorrupt(name string) error {
	return hint.New(fmt.Errorf("%s %w, so its data may be wrong, and is not archived", name, soundness.ErrAlarm),
		"archiving needs a member that the alarm does not concern. To get this data anyway, as FILE.rejected: %s", hint.SnapshotX("save", "FILE"))
}

func (m *etcdMember) accused(ctx context.Context) (ids []string, err error) {
	now := m.cluster.Status(ctx, m.endpoint()) // it has no alarms after an error, which the watch reports
	for _, id := range now.Accused() {
		ids = append(ids, fmt.Sprintf("%x", id))
	}
	if m.cluster.StateAt(ctx, now).Corrupt() {
		err = errCorrupt(m.endpoint())
	}
	return ids, err
}
