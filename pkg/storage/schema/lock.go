package schema

import (
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"
)

// LockUser and LockPassword are the only credentials for locked data. etcd's own health checks and the expiry of
// leases use the same user, and so still work.
const (
	LockUser     = "root"
	LockPassword = "etcd-restore"
)

// LockRole is a role of LockUser that distinguishes it from a user with the same name that the cluster has created.
// The role itself does not exist.
const LockRole = "etcd-restore"

// hash is the bcrypt hash of LockPassword, with the lowest cost.
const hash = "$2a$04$3Ji/ahNUdz4MKUPwb/vSsO.Xu4Ra4scsz0WkOVMTm4A.hoSkZYhSu"

// LockRemoved is the note for the user if a copy of locked data was written without the lock.
const LockRemoved = "the data had the lock of an unfinished restore, which is not copied: authentication is disabled, and the user root is removed"

// LockKept is the warning for a snapshot that contains the lock.
const LockKept = "the snapshot contains the lock of an unfinished restore, the user root with a public password. " +
	"The restores of this program remove it. For other programs, remove it first: etcdctl-snapshot-x save NEW --from FILE"

// IsLock reports whether a value in the bucket of the users is the user of the lock. After its password was
// changed, the user belongs to the cluster. Authentication may already be disabled, because unlocking takes two
// requests.
func IsLock(value []byte) bool {
	var user authpb.User
	return proto.Unmarshal(value, &user) == nil && string(user.GetName()) == LockUser && string(user.GetPassword()) == hash
}

// RootPassword returns the hash of the password if a value in the bucket of the users is the user root, and otherwise "".
func RootPassword(value []byte) string {
	var user authpb.User
	if proto.Unmarshal(value, &user) != nil || string(user.GetName()) != LockUser {
		return ""
	}
	return string(user.GetPassword())
}

// RemoveLock unlocks a database. It does nothing if the database has no lock.
func RemoveLock(tx *bbolt.Tx) error {
	users := tx.Bucket([]byte(AuthUsersBucket))
	if users == nil || !IsLock(users.Get([]byte(LockUser))) {
		return nil
	}
	if err := users.Delete([]byte(LockUser)); err != nil {
		return err
	}
	return setEnabled(tx, 0)
}

// SetLock locks a database. It does nothing if the database already has users.
func SetLock(tx *bbolt.Tx) error {
	users, err := tx.CreateBucketIfNotExists([]byte(AuthUsersBucket))
	if err != nil {
		return err
	}
	if first, _ := users.Cursor().First(); first != nil {
		return nil
	}

	user, err := proto.Marshal(&authpb.User{Name: []byte(LockUser), Password: []byte(hash), Roles: []string{LockRole, "root"}, Options: &authpb.UserAddOptions{}})
	if err != nil {
		return err
	}
	if err := users.Put([]byte(LockUser), user); err != nil {
		return err
	}

	return setEnabled(tx, 1)
}

func setEnabled(tx *bbolt.Tx, value byte) error {
	auth, err := tx.CreateBucketIfNotExists([]byte(AuthBucket))
	if err != nil {
		return err
	}
	return auth.Put([]byte(AuthEnabledKey), []byte{value})
}
