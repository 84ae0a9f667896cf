package disk

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
)

func TestParseDatasets(t *testing.T) {
	t.Parallel()
	got := parseDatasets("tank\ton\tnone\ntank/etcd\ton\t/var/lib/etcd\ntank/old\toff\t/var/lib/etcd\ntank/legacy\ton\tlegacy\ntank/by hand\tnoauto\t/srv\n")
	want := []Mount{
		{Path: "/var/lib/etcd", Source: "tank/etcd", From: "zfs", Command: "zfs mount tank/etcd"},
		{Path: "/srv", Source: "tank/by hand", From: "zfs", Command: "zfs mount 'tank/by hand'", Manual: true},
	}
	if diff := cmp.Diff(want, got, cmpopts.IgnoreUnexported(Mount{})); diff != "" {
		t.Error(diff)
	}
}
