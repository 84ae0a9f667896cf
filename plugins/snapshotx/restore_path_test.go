package snapshotx

import "testing"

func TestPathOfOtherMember(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ name, path, want string }{
		{"m1", "m1.etcd", "m2.etcd"},
		{"m1", "/data/m1/wal", "/data/m2/wal"},
		{"m1", "m1_data_dir.etcd", "m2_data_dir.etcd"},
		{"m1", "/data/m10", "/data/m10"},
		{"etcd", "/var/lib/etcd", "/var/lib/etcd"},
	} {
		o := &RestoreOptions{Name: tc.name}
		if got := o.pathFor("m2", tc.path); got != tc.want {
			t.Errorf("%s of %s becomes %s, want %s", tc.path, tc.name, got, tc.want)
		}
	}
}
