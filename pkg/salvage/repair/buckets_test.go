package repair

import (
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestOrderInAccounts checks that a user or a role is only valid in the order in which etcd stores it.
func TestOrderInAccounts(t *testing.T) {
	t.Parallel()
	name := []byte("app")
	permission := func(key, end string) *authpb.Permission {
		return &authpb.Permission{Key: []byte(key), RangeEnd: []byte(end)}
	}
	role := func(all ...*authpb.Permission) proto.Message { return &authpb.Role{Name: name, KeyPermission: all} }
	for _, c := range []struct {
		bucket  string
		account proto.Message
		valid   bool
	}{
		{schema.AuthUsersBucket, &authpb.User{Name: name, Roles: []string{"a", "b"}}, true},
		{schema.AuthUsersBucket, &authpb.User{Name: name, Roles: []string{"b", "a"}}, false},
		{schema.AuthRolesBucket, role(permission("a", ""), permission("b", "")), true},
		{schema.AuthRolesBucket, role(permission("a", "z"), permission("a", "b")), true},
		{schema.AuthRolesBucket, role(permission("b", ""), permission("a", "")), false},
	} {
		stored, err := proto.Marshal(c.account)
		kit.Must(t, err)
		if got := valid(c.bucket, string(name), stored); got != c.valid {
			t.Errorf("%v: valid is %t", c.account, got)
		}
	}
}
