package etcdtest

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// ID returns the ID of a running member.
func (m *Member) ID(t T) uint64 {
	t.Helper()
	status, err := m.Client(t).Status(t.Context(), m.ClientURL)
	if err != nil {
		t.Fatalf("%v", err)
	}
	return status.Header.GetMemberId()
}

// Accuse raises the alarm CORRUPT for the member with this ID, or for no member in particular if it is 0. It returns when all
// running members have the alarm.
func (c *Cluster) Accuse(t T, id uint64) {
	t.Helper()
	for _, m := range c.Members {
		if !m.Running() {
			continue
		}
		request := &pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, MemberID: id, Alarm: pb.AlarmType_CORRUPT}
		if _, err := pb.NewMaintenanceClient(m.Client(t).ActiveConnection()).Alarm(t.Context(), request); err != nil {
			t.Fatalf("%v", err)
		}
	}
}
