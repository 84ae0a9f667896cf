package kubediff

import (
	"bytes"
	"context"
	"iter"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// State contains all objects of a cluster at one point in time. [kubeobject.Index] implements it.
type State interface {
	// All returns the objects, sorted by key.
	All() iter.Seq[kubeobject.Entry]
	// Value calls visit with the stored value of an object. The value is only valid until visit returns.
	Value(e kubeobject.Entry, visit func([]byte) error) error
	// Object decodes an object.
	Object(e kubeobject.Entry) (*unstructured.Unstructured, error)
}

// Compare calls visit for each object that a restore of snapshot would change in a cluster whose state is
// other. The objects are sorted by key. Compare needs memory for only one object at a time.
func Compare(ctx context.Context, snapshot, other State, o Options, visit func(Change) error) error {
	nextA, stopA := iter.Pull(snapshot.All())
	defer stopA()
	nextB, stopB := iter.Pull(other.All())
	defer stopB()

	c := comparison{snapshot, other, o}
	a, moreA := nextA()
	b, moreB := nextB()
	for n := 0; moreA || moreB; n++ {
		if n%1024 == 0 {
			if err := ctx.Err(); err != nil {
				return err
			}
		}

		onlyInSnapshot := !moreB
		onlyInOther := !moreA
		if moreA && moreB { // only one state has the smaller key
			onlyInSnapshot = a.Key < b.Key
			onlyInOther = b.Key < a.Key
		}

		var change *Change
		var err error
		switch {
		case onlyInSnapshot:
			change, err = c.onlyIn(Restore, snapshot, a)
			a, moreA = nextA()
		case onlyInOther:
			change, err = c.onlyIn(Remove, other, b)
			b, moreB = nextB()
		default:
			change, err = c.both(a, b)
			a, moreA = nextA()
			b, moreB = nextB()
		}

		if err == nil && change != nil {
			err = visit(*change)
		}
		if err != nil {
			return err
		}
	}
	return ctx.Err()
}

type comparison struct {
	snapshot, other State
	Options
}

// isRoutine reports whether a key changes without any action of the cluster's users. API servers write
// compact_rev_key every five minutes, to agree on which of them compacts. Restores write a mark below
// /etcd-restore/.
func isRoutine(key string) bool {
	return key == "compact_rev_key" || strings.HasPrefix(key, "/etcd-restore/")
}

// onlyIn returns the change for an object that exists only in state.
func (c comparison) onlyIn(op Op, state State, e kubeobject.Entry) (*Change, error) {
	if !c.wants(e.Path) || isRoutine(e.Key) {
		return nil, nil
	}

	change := &Change{Op: op, Path: e.Path, Key: e.Key, Noise: IsNoise(e.Path)}
	if e.Resource != services() && (!c.Spec || change.Noise) {
		return change, nil
	}

	o, err := state.Object(e)
	if err != nil && !kubeobject.IsOfValue(err) {
		return nil, err
	}
	if err == nil {
		change.judge(o, c.Options)
	}
	return change, nil
}

// both returns the change for an object that exists in both states, or nil if it does not differ. Equal revisions do not
// show that, because revisions repeat after a restore without a revision bump.
func (c comparison) both(a, b kubeobject.Entry) (*Change, error) {
	if !c.wants(a.Path) || isRoutine(a.Key) {
		return nil, nil
	}

	same, encrypted, err := c.sameBytes(a, b)
	if err != nil {
		return nil, err
	}
	if same {
		return nil, nil
	}

	change := &Change{Op: Alter, Path: a.Path, Key: a.Key, Noise: IsNoise(a.Path)}
	hiddenNoise := change.Noise && !c.Noise
	wantsFields := c.Fields || c.Spec
	needsContent := wantsFields || encrypted || ContentMatters(a.Resource)
	if a.Foreign || hiddenNoise || !needsContent {
		return change, nil
	}

	var will *unstructured.Unstructured
	was, err := c.other.Object(b)
	if err == nil {
		will, err = c.snapshot.Object(a)
	}
	if err != nil {
		if !kubeobject.IsOfValue(err) {
			return nil, err
		}
		change.Err = err
		return change, nil
	}

	if encrypted && len(Fields(will, was, true)) == 0 { // the same object, encrypted again
		return nil, nil
	}
	change.compare(will, was, c.Options)
	return change, nil
}

// ContentMatters reports whether the values of a resource decide about noise or warnings. Those of Secrets do not.
func ContentMatters(r schema.GroupResource) bool {
	return hasNoisyFields(r) || r == services() || r == claims()
}

// Judge compares an object after the restore with the same object before it. One of them may be nil, if the
// object does not exist.
func Judge(p kubeobject.Path, will, was *unstructured.Unstructured, o Options) Change {
	c := Change{Op: Alter, Path: p, Noise: IsNoise(p) && !o.Made}
	switch {
	case was == nil:
		c.Op = Restore
		c.judge(will, o)
	case will == nil:
		c.Op = Remove
		c.judge(was, o)
	default:
		c.compare(will, was, o)
	}
	return c
}

// judge sets LoadBalancer and Noise for an object that exists in only one state.
func (c *Change) judge(o *unstructured.Unstructured, options Options) {
	c.LoadBalancer = isLoadBalancer(o)
	onlyWritten := options.Spec && !options.Made
	if !c.Noise && onlyWritten {
		c.Noise = !kubeobject.IsWritten(o) && c.Resource != claims()
	}
}

// compare sets the differences between two versions of the object, and whether they are noise.
func (c *Change) compare(will, was *unstructured.Unstructured, o Options) {
	c.Volume = otherVolume(will, was)
	if o.Spec {
		if !c.Noise && !o.Made {
			c.Noise = !kubeobject.IsWritten(will) && !kubeobject.IsWritten(was)
		}
		will = kubeobject.Written(will)
		was = kubeobject.Written(was)
	}

	fields := Fields(will, was, o.Secret)
	if o.Spec && len(fields) == 0 {
		c.Noise = true
	}
	if o.Spec && c.Volume.Path != "" { // a controller sets the volume, but another volume has other data
		c.Noise = false
		fields = append(fields, c.Volume)
	}
	if !c.Noise && hasNoisyFields(c.Resource) {
		c.Noise = onlyNoise(c.Resource, fields)
	}

	c.LoadBalancer = isLoadBalancer(will) || isLoadBalancer(was)
	if o.Fields {
		c.Fields = fields
	}
}

// maxOverhead is an upper limit for the bytes that etcd's record and the encryption add to a value. If two
// records differ by more, their values differ. They are then not read.
const maxOverhead = 256

// sameBytes compares two stored values. If they are encrypted, the same object can have different stored
// values.
func (c comparison) sameBytes(a, b kubeobject.Entry) (same, encrypted bool, err error) {
	if a.Size > 0 && b.Size > 0 && max(a.Size-b.Size, b.Size-a.Size) > maxOverhead {
		return false, false, nil
	}
	err = c.snapshot.Value(a, func(x []byte) error {
		return c.other.Value(b, func(y []byte) error {
			_, ex := encryption.Parse(x)
			_, ey := encryption.Parse(y)
			same = bytes.Equal(x, y)
			encrypted = ex || ey
			return nil
		})
	})
	return same, encrypted, err
}
