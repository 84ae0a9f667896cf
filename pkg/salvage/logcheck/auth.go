package logcheck

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

var (
	errOtherName = errors.New("it is not the user or role with that name")
	errUnsorted  = errors.New("its roles or permissions are not sorted")
)

// ParseUser reads an entry of the users. After a lost write, their page can have the entries of another bucket.
// etcd sorts the roles of a user, so another order shows a torn page.
func ParseUser(k, v []byte) (*authpb.User, error) {
	u := &authpb.User{}
	err := parseAccount(u, k, v)
	if err == nil && !slices.IsSorted(u.Roles) {
		err = errUnsorted
	}
	return u, err
}

// ParseRole is like ParseUser, for a role. etcd sorts its permissions by their first key.
func ParseRole(k, v []byte) (*authpb.Role, error) {
	r := &authpb.Role{}
	err := parseAccount(r, k, v)
	byKey := func(a, b *authpb.Permission) int { return bytes.Compare(a.Key, b.Key) }
	if err == nil && !slices.IsSortedFunc(r.KeyPermission, byKey) {
		err = errUnsorted
	}
	return r, err
}

// named is a user or a role, as etcd stores it.
type named interface {
	proto.Message
	GetName() []byte
}

func parseAccount(m named, k, v []byte) error {
	err := proto.Unmarshal(v, m)
	if err == nil && (!bytes.Equal(m.GetName(), k) || len(m.ProtoReflect().GetUnknown()) > 0) {
		return errOtherName
	}
	return err
}

// account is a user or a role.
type account struct{ kind, name string }

// property is a part of an account that an entry sets. Without details, it is the existence of the account.
type property struct {
	account
	password bool
	role     string // of a user
	keys     span   // of a role
}

func user(name string) property { return property{account: account{"user", name}} }
func role(name string) property { return property{account: account{"role", name}} }

func authentication() property { return property{account: account{"setting", schema.AuthEnabledKey}} }

func membership(name, role string) property { return property{account: user(name).account, role: role} }

// checkAuth returns an error if the last entry about a property, up to the entry applied, would still change it.
func (c *comparison) checkAuth(applied uint64) error {
	later := map[property]bool{} // a later entry sets the property
	enabled := c.refusals.auth.Enabled
	for _, e := range slices.Backward(c.authChanges) {
		if e.index > c.lastReached(applied) {
			continue
		}

		enabled = enabled || e.request.AuthDisable != nil
		about, lacks := c.refusals.lacks(e.request)
		last := !later[about] && !later[property{account: about.account}] && !later[role(about.role)]
		later[about] = true
		if e.request.AuthEnable != nil { // it fails without the user root
			last = last && !later[membership("root", "root")]
		}
		if !lacks || !last || about.name == "" {
			continue
		}

		by := e.request.Header.GetUsername()
		hadRootRole := slices.Contains(c.refusals.users[by].GetRoles(), "root") && !later[membership(by, "root")]
		permitted := !enabled || by == "root" || hadRootRole
		if permitted && e.certain && e.index <= applied {
			return fmt.Errorf("it lacks the change of the %s %.200q in entry %d", about.kind, about.name, e.index)
		}
	}
	return nil
}

// lacks returns the property that a request sets, and whether it would certainly change its final state. etcd protects
// the user root and its role.
func (r *refusals) lacks(req *pb.InternalRaftRequest) (about property, lacks bool) {
	switch {
	case req.AuthEnable != nil:
		return authentication(), !r.auth.Enabled && slices.Contains(r.users["root"].GetRoles(), "root")
	case req.AuthDisable != nil:
		return authentication(), r.auth.Enabled
	case req.AuthUserAdd != nil:
		add := req.AuthUserAdd
		_, err := base64.StdEncoding.DecodeString(add.HashedPassword)
		return user(add.Name), r.users[add.Name] == nil && err == nil && len(add.Password) <= maxPassword
	case req.AuthUserDelete != nil:
		name := req.AuthUserDelete.Name
		return user(name), r.users[name] != nil && name != "root"
	case req.AuthUserChangePassword != nil:
		change := req.AuthUserChangePassword
		hash, err := base64.StdEncoding.DecodeString(change.HashedPassword)
		has := r.users[change.Name].GetPassword()
		about = property{account: user(change.Name).account, password: true}
		return about, err == nil && len(hash) > 0 && len(has) > 0 && !bytes.Equal(has, hash)
	case req.AuthUserGrantRole != nil:
		name := req.AuthUserGrantRole.User
		role := req.AuthUserGrantRole.Role
		return membership(name, role), r.users[name] != nil && r.roles[role] != nil && !slices.Contains(r.users[name].Roles, role)
	case req.AuthUserRevokeRole != nil:
		name := req.AuthUserRevokeRole.Name
		role := req.AuthUserRevokeRole.Role
		return membership(name, role), name != "root" && slices.Contains(r.users[name].GetRoles(), role)
	case req.AuthRoleAdd != nil:
		return role(req.AuthRoleAdd.Name), r.roles[req.AuthRoleAdd.Name] == nil
	case req.AuthRoleDelete != nil:
		name := req.AuthRoleDelete.Role
		return role(name), r.roles[name] != nil && name != "root"
	case req.AuthRoleGrantPermission != nil:
		name := req.AuthRoleGrantPermission.Name
		p := req.AuthRoleGrantPermission.Perm
		keys := span{string(p.GetKey()), string(p.GetRangeEnd())}
		possible := r.roles[name] != nil && keys.from != "" && keys.within(keys)
		return property{account: role(name).account, keys: keys}, possible && !slices.Contains(r.permissions(name, keys), p.PermType)
	case req.AuthRoleRevokePermission != nil:
		revoke := req.AuthRoleRevokePermission
		keys := span{string(revoke.Key), string(revoke.RangeEnd)}
		return property{account: role(revoke.Role).account, keys: keys}, len(r.permissions(revoke.Role, keys)) > 0
	}
	return property{}, false
}

// maxPassword is the length of the longest password that bcrypt accepts, in bytes.
const maxPassword = 72

// permissions returns the permissions that a role has for exactly these keys.
func (r *refusals) permissions(role string, keys span) (types []authpb.Permission_Type) {
	for _, p := range r.roles[role].GetKeyPermission() {
		if keys == (span{string(p.Key), string(p.RangeEnd)}) {
			types = append(types, p.PermType)
		}
	}
	return types
}
