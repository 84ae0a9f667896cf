package datacopy

import (
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Doubt is the reason why data that was found on a node is only named, and is not a source for a restore. "" means that it is one.
type Doubt string

// The doubts.
const (
	InUse        Doubt = "in-use"
	OtherCluster Doubt = "other-cluster"
	Unproven     Doubt = "unproven"
	Unreadable   Doubt = "unreadable"
	OnlyDatabase Doubt = "only-database"
	RolledBack   Doubt = "rolled-back"
	OnClaim      Doubt = "on-pvc"
)

// Words returns the doubt as text for the user.
func (d Doubt) Words() string {
	switch d {
	case InUse:
		return "another process is using it"
	case OtherCluster:
		return "it belongs to another cluster"
	case Unreadable:
		return "its database cannot be read"
	case OnlyDatabase:
		return "it is a database without its WAL"
	case RolledBack:
		return "it is from a restore that was rolled back"
	case OnClaim:
		return "a StatefulSet is only restored from its members or a backup"
	}
	return "nothing proves that it belongs to this cluster"
}

// defaultName is the name of a member without the flag --name.
const defaultName = "default"

// DoubtAbout compares the members in a database with the name and the peer URLs of a node's member. It returns "" if the
// database provably belongs to that member's cluster. IDs cannot prove that: all etcds with the default flags have the same ones.
func DoubtAbout(listed []schema.Member, own schema.Member) Doubt {
	switch {
	case slices.ContainsFunc(listed, func(m schema.Member) bool { return isSame(m, own) }):
		return ""
	case ListsOnlyOthers(listed, own) && !hasDefaults(own):
		return OtherCluster
	}
	return Unproven
}

// ListsOnlyOthers reports whether a database has members, of which none has the name or the address of a node's member.
func ListsOnlyOthers(listed []schema.Member, own schema.Member) bool {
	resembles := func(m schema.Member) bool { return m.Name == own.Name || sameAddress(m, own) }
	return len(listed) > 0 && own.Name != "" && !slices.ContainsFunc(listed, resembles)
}

// isSame reports whether a listed member is provably the node's.
func isSame(m, own schema.Member) bool {
	switch {
	case own.Name == "":
		return false
	case sameAddress(m, own):
		return m.Name == own.Name || m.Name == "" // etcd 3.5.1 to 3.5.19 does not store the names of added members
	}
	return m.Name == own.Name && own.Name != defaultName && schema.SharesURL(m.PeerURLs, own.PeerURLs)
}

// sameAddress reports whether two members share a peer URL that only one machine can have.
func sameAddress(m, own schema.Member) bool {
	return schema.SharesURL(m.PeerURLs, own.PeerURLs) && !slices.ContainsFunc(own.PeerURLs, notation.IsLoopbackURL)
}

// hasDefaults reports whether a member has the name and the address of an etcd without settings. Those identify no cluster:
// a package's default unit may have replaced the administrator's etcd.service.
func hasDefaults(m schema.Member) bool {
	return m.Name == defaultName && slices.ContainsFunc(m.PeerURLs, notation.IsLoopbackURL)
}
