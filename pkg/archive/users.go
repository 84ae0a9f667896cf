package archive

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// A watch does not deliver users and roles, so only snapshots contain them. The header of a segment records what the
// archiver found when it ended the segment. That shows whether a snapshot has the users of a moment.

// Users identifies a state of a cluster's users, roles and authentication.
type Users struct {
	Revision uint64 `json:"revision"`          // etcd raises it with each change, except when authentication is enabled; 0: unknown
	Enabled  bool   `json:"enabled,omitempty"` // authentication is enabled
}

// Contradicts reports whether u is known to differ from the users of a snapshot.
func (u *Users) Contradicts(snapshot Users) bool {
	return u.Enabled != snapshot.Enabled || u.Revision != 0 && u.Revision != snapshot.Revision
}

// confirms reports whether u is known to equal the users of a snapshot. u may be nil.
func (u *Users) confirms(snapshot Users) bool { return u != nil && u.Revision != 0 && *u == snapshot }

// enabled reports whether authentication is known to be enabled. u may be nil.
func (u *Users) enabled() bool { return u != nil && u.Enabled }

// Auth is the state of authentication in a base snapshot.
type Auth string

// Values of Auth. Older archives have none.
const (
	AuthOn    Auth = "on"
	AuthReady Auth = "ready" // off, but it can be enabled: the user root has the role root
	AuthOff   Auth = "off"
)

// UserState returns the users of the snapshot. In older archives, authentication counts as disabled.
func (b *Base) UserState() Users { return Users{Revision: b.Users, Enabled: b.Auth == AuthOn} }

// UserSource describes the users and roles of a state.
type UserSource struct {
	Taken     time.Time // when the snapshot with these users was taken
	Certainty Certainty
	Auth      Auth // in the state; "": unknown
	AuthLost  bool // the cluster had enabled authentication at about that moment, but the state may lack it
	// BeforeAuth is the last revision that is known to precede auth enable. It is only valid if AuthLost is set.
	BeforeAuth int64
	// ByTime is set if the revision of the state would select other users than the requested time.
	ByTime bool
}

// Certainty says whether a state has the users and roles that the cluster had at its moment.
type Certainty int

// Values of Certainty.
const (
	UsersExact     Certainty = iota
	UsersUnchecked           // no archiver has recorded whether they had changed
	UsersChanging            // they changed at about that moment, before or after it
	UsersDiffer              // the cluster had other ones
)

// checks contains the users that an archiver found last before a moment, and first after it. nil: it has recorded none.
type checks struct{ before, after *Users }

// enabled reports whether authentication may have been enabled at the moment.
func (c checks) enabled() bool { return c.before.enabled() || c.after.enabled() }

// lackRoot reports whether authentication may have been enabled, which the users of a snapshot do not allow.
func (c checks) lackRoot(b *Base) bool { return c.enabled() && !b.allowsAuth(c) }

// certainty compares the users of a state with the checks.
func (c checks) certainty(state Users) Certainty {
	differs := func(u *Users) bool { return u != nil && u.Contradicts(state) }
	switch {
	case differs(c.before) && (c.after == nil || *c.before == *c.after):
		return UsersDiffer
	case differs(c.before), differs(c.after):
		return UsersChanging
	case c.after.confirms(state):
		return UsersExact
	}
	return UsersUnchecked
}

// chooseUsers sets past.Users. If the base of past lacks a change of the users, past gets the next base, provided that this
// still has the revision. If authentication was enabled after the base, past gets it, too.
func (r recaller) chooseUsers(ctx context.Context, past *Past) error {
	found, err := r.checksAround(ctx, past, r.moment)
	if err != nil {
		return err
	}

	if !r.moment.Time.IsZero() && cmp.Or(found.before, found.after) != nil {
		ofRevision, err := r.checksAround(ctx, past, Moment{Revision: past.State.Revision})
		if err != nil {
			return err
		}
		base := past.base.UserState()
		past.Users.ByTime = found.certainty(base) > UsersUnchecked || ofRevision.certainty(base) > UsersUnchecked
	}

	outdated := found.before != nil && found.before.Revision > past.base.Users
	lacksRoot := found.lackRoot(&past.base)
	past.Users.BeforeAuth = past.base.At.Revision
	if lacksRoot {
		if past.Users.BeforeAuth, err = r.lastWithoutAuth(ctx, past); err != nil {
			return err
		}
	}
	if outdated || lacksRoot {
		if err := r.useNextBase(ctx, past); err != nil {
			return err
		}
	}

	state := past.base.UserState()
	past.Users.Taken = past.base.Taken
	past.Users.Auth = past.base.Auth
	if found.enabled() && !state.Enabled && past.base.allowsAuth(found) {
		state.Enabled = true
		past.Users.Auth = AuthOn
		past.enableAuth = true
	}
	past.Users.AuthLost = found.enabled() && !state.Enabled
	past.Users.Certainty = found.certainty(state)

	if past.Users.Certainty == UsersExact && r.moment.Revision == past.base.At.Revision {
		return r.compareWithPreviousBase(ctx, past)
	}
	return nil
}

// lastWithoutAuth returns the last revision up to past at which the archiver found authentication disabled, or else the
// revision of the base. It bisects the segments, because an archiver without a login can write them for days.
func (r recaller) lastWithoutAuth(ctx context.Context, past *Past) (int64, error) {
	pieces := slices.DeleteFunc(slices.Clone(past.folder.Changes), func(p Piece) bool { return p.To > past.State.Revision })
	slices.SortStableFunc(pieces, compareEnds)

	last := min(past.base.At.Revision, past.State.Revision)
	for len(pieces) > 0 {
		middle := len(pieces) / 2
		users, err := r.usersIn(ctx, past, pieces[middle])
		if err != nil {
			return 0, err
		}
		if users == nil || users.Enabled {
			pieces = pieces[:middle]
		} else {
			last = pieces[middle].To
			pieces = pieces[middle+1:]
		}
	}
	return last, nil
}

// compareEnds orders segments by their last revision, and then by their time.
func compareEnds(a, b Piece) int { return cmp.Or(cmp.Compare(a.To, b.To), a.Until.Compare(b.Until)) }

// allowsAuth reports whether authentication can be enabled with the users of the snapshot.
func (b *Base) allowsAuth(found checks) bool {
	wasEnabled := Users{Revision: b.Users, Enabled: true}
	return b.Auth == AuthOn || b.Auth == AuthReady || found.before.confirms(wasEnabled) || found.after.confirms(wasEnabled)
}

// maxHeaders is how many segments are searched for the last check before a moment.
const maxHeaders = 6

// checksAround returns the checks for the state of past, if it is selected by m. A revision stands for the last time
// at which it was the newest.
func (r recaller) checksAround(ctx context.Context, past *Past, m Moment) (found checks, err error) {
	revision := past.State.Revision
	if past.before() {
		return found, nil
	}

	pieces := slices.DeleteFunc(slices.Clone(past.folder.Changes), func(p Piece) bool { return p.From > revision })
	slices.SortStableFunc(pieces, compareEnds)
	next := slices.IndexFunc(pieces, func(p Piece) bool {
		return p.To > revision || p.To == revision && !m.Time.IsZero() && p.Until.After(m.Time)
	})
	if next < 0 {
		next = len(pieces)
	}
	earlier := pieces[:next]
	base := past.base.UserState()

	// Nothing lies between the moment and the last check if that check is at its revision, or if the archive ends there.
	atCheck := m.Time.IsZero() || next == len(pieces)
	switch {
	case atCheck && next == 0 && revision == past.base.At.Revision:
		return checks{&base, &base}, nil
	case atCheck && next > 0 && earlier[next-1].To == revision:
		found.after, err = r.usersIn(ctx, past, earlier[next-1])
		found.before = found.after
		earlier = earlier[:next-1]
	case next < len(pieces):
		found.after, err = r.usersIn(ctx, past, pieces[next])
	}

	neverChecked := found.after == nil && past.base.Auth == ""
	if err != nil || neverChecked || found.after.confirms(base) {
		return found, err
	}
	for _, p := range slices.Backward(earlier[max(0, len(earlier)-maxHeaders):]) {
		if found.before != nil || err != nil {
			break
		}
		found.before, err = r.usersIn(ctx, past, p)
	}
	if found.before == nil && len(earlier) <= maxHeaders {
		found.before = &base
	}
	return found, err
}

// usersIn returns the users in the header of a segment, or nil if it has none or is damaged.
func (r recaller) usersIn(ctx context.Context, past *Past, p Piece) (*Users, error) {
	if users, read := past.checked[p.Name]; read {
		return users, nil
	}
	header, err := r.readHeader(ctx, past.folder.step(&p).Folder, p.Name)
	if isDamage(err) {
		return nil, nil
	}
	past.checked[p.Name] = header.Users
	return header.Users, err
}

// useNextBase makes past a state in the history of the next snapshot. It does nothing if there is no such snapshot, if it is
// damaged, or if etcd had compacted the revision of past.
func (r recaller) useNextBase(ctx context.Context, past *Past) error {
	next, err := r.baseAfter(ctx, lineOf(r.listed, past.folder), past.folder.Name)
	if err != nil || next == nil {
		return err
	}

	at := Moment{Revision: past.State.Revision}
	base, err := r.ReadBase(ctx, next)
	if err != nil || base.Compacted > at.Revision || base.At.Revision < at.Revision {
		return unlessDamage(err)
	}

	later, err := r.recall(ctx, next, base, at, r.progress, r.history, func(Link) {})
	if err != nil {
		return unlessDamage(err)
	}
	defer later.Close()
	if err := later.checkSnapshot(ctx); err != nil {
		return unlessDamage(err)
	}
	past.content, later.content = later.content, past.content
	return nil
}

func unlessDamage(err error) error {
	if isDamage(err) {
		return nil
	}
	return err
}

// compareWithPreviousBase handles the revision of a snapshot that has other users than the one before it. They may have
// changed before or after the write with that revision.
func (r recaller) compareWithPreviousBase(ctx context.Context, past *Past) error {
	bases := lineOf(r.listed, past.folder).Bases
	i := slices.IndexFunc(bases, func(f *Folder) bool { return f.Name == past.base.Follows })
	if i < 0 {
		return nil
	}

	previous, err := r.ReadBase(ctx, bases[i])
	if err != nil {
		return unlessDamage(err)
	}
	if previous.UserState() != past.base.UserState() {
		past.Users.Certainty = UsersChanging
	}
	return nil
}
