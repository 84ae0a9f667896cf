package undosource

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

var (
	// ErrOtherCluster is returned if the source has another history than the cluster to which undo would write.
	ErrOtherCluster = errors.New("the snapshot is from another cluster")
	// ErrUnknownCluster is returned if nothing shows that the source is from the cluster to which undo would write.
	ErrUnknownCluster = errors.New("cannot determine whether the snapshot is from this cluster")
)

// Origin is the evidence on whether a source is from a cluster. Each program sets the fields that it can determine.
type Origin struct {
	Source, Cluster Identity

	// Differs is a key whose records differ at a revision that both have; "": none was found.
	Differs string
	// Agrees is set if both have the same record of a key.
	Agrees bool
	// Unidentified is the reason why the two may have no ID in common although they are the same cluster.
	Unidentified string
}

// Identity describes a source or a cluster.
type Identity struct {
	UID      string   // of the namespace kube-system, which is created once and cannot be deleted; "": unknown
	IDs      []string // that can be replaced during the life of a cluster, such as those of its members
	Revision int64    // 0: unknown
}

// Check returns ErrOtherCluster or ErrUnknownCluster unless the source is a state in the cluster's past. A common ID does not
// prove that, because clusters with the same flags have the same member IDs, and a copy of a cluster has its UIDs.
func (o Origin) Check() error {
	switch {
	case o.hasUIDs() && o.Source.UID != o.Cluster.UID:
		return fmt.Errorf("%w: the UID of its namespace kube-system is %s, and in this cluster %s", ErrOtherCluster, o.Source.UID, o.Cluster.UID)
	case !o.hasUIDs() && !o.sharesID():
		return fmt.Errorf("%w: %s", ErrUnknownCluster, o.Unidentified)
	case o.isAhead():
		return fmt.Errorf("%w, or from before a restore: it has revision %d, and this cluster has only reached %d", ErrOtherCluster, o.Source.Revision, o.Cluster.Revision)
	case o.Differs != "":
		return fmt.Errorf("%w, or from before a restore: the key %s differs at a revision that both have", ErrOtherCluster, notation.KeyWord(o.Differs))
	}
	return nil
}

// Continued reports whether the cluster's history continues that of the source. A restored cluster does so with other IDs.
func (o Origin) Continued() bool {
	sameRecords := o.Agrees && o.Differs == "" && !o.isAhead()
	return o.Check() == nil || sameRecords
}

func (o Origin) hasUIDs() bool { return o.Source.UID != "" && o.Cluster.UID != "" }

func (o Origin) sharesID() bool {
	return slices.ContainsFunc(o.Source.IDs, func(id string) bool { return slices.Contains(o.Cluster.IDs, id) })
}

func (o Origin) isAhead() bool {
	return o.Cluster.Revision > 0 && o.Source.Revision > o.Cluster.Revision
}

// IsForeign reports whether err comes from Check. --allow-other-cluster overrides these errors.
func IsForeign(err error) bool {
	return errors.Is(err, ErrOtherCluster) || errors.Is(err, ErrUnknownCluster)
}
