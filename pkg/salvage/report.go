package salvage

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/etcd-restore/etcd-restore/pkg/salvage/logcheck"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Report describes the directories and the result of a salvage.
type Report struct {
	Path   string `json:"path,omitempty"`   // path of the snapshot
	SHA256 string `json:"sha256,omitempty"` // SHA-256 of its database, in hexadecimal
	Size   int64  `json:"size,omitempty"`   // size of its database, in bytes

	FileSHA256 string `json:"-"` // of the snapshot with its trailer; "": unknown

	ClusterID      string          `json:"clusterID"` // in hexadecimal, as etcd prints it
	Directories    []Directory     `json:"directories"`
	Configurations []Configuration `json:"configurations"` // all that may have committed the last writes
	Majority       bool            `json:"majority"`       // every acknowledged write is in the winner's log
	Complete       bool            `json:"complete"`       // every acknowledged write is in the snapshot, unless a disk has lost the end of a log without a trace
	V2Keys         bool            `json:"v2Keys"`         // there are or may be keys of etcd's v2 API, which no snapshot can contain

	Doubt string `json:"doubt,omitempty"` // why the result may not be the data of the cluster, even with a majority

	CommittedIndex uint64 `json:"committedIndex"` // entries up to here are known to be committed
	LastIndex      uint64 `json:"lastIndex"`      // last entry of the winner's log
	Unproven       uint64 `json:"unproven"`       // number of entries after CommittedIndex
	Tail           Tail   `json:"tail,omitempty"` // whether these entries are included
	AppliedIndex   uint64 `json:"appliedIndex"`   // last entry in the snapshot
	Replayed       uint64 `json:"entriesReplayed"`

	Base Base `json:"base"` // database on which the log is replayed

	ComparedFrom int64 `json:"comparedFrom"`   // the values of the base from this revision on were compared with a log; 0: none
	EqualDBs     int   `json:"equalDatabases"` // number of databases with the same keys at a common revision; 0: none were compared

	Unchecked int `json:"uncheckedKeys,omitempty"` // number of keys in the snapshot whose values no log confirms

	Keys      int      `json:"totalKey,omitempty"`        // number of keys in the snapshot; absent if it has none, or was not written
	Revision  int64    `json:"revision,omitempty"`        // of the snapshot
	Compacted int64    `json:"compactRevision,omitempty"` // of the snapshot
	Members   []Member `json:"members,omitempty"`         // of the old cluster, as listed in the snapshot

	Lost  *Lost    `json:"lost,omitempty"` // what is missing if the winner's log is damaged
	Needs []Need   `json:"needs"`          // decisions that the user must make before a snapshot is written
	Notes []string `json:"notes"`

	Repair *Repair      `json:"repair,omitempty"` // present if the database was rebuilt from damaged pages
	Loss   *schema.Loss `json:"loss,omitempty"`   // present if the result is partial, also because of an earlier salvage
}

// Repair describes a database that was rebuilt.
type Repair struct {
	Damage string `json:"damage"`   // the first damage that was found
	Keys   int    `json:"totalKey"` // number of keys in the result, also if it was not written
}

// Base is the database on which the log is replayed.
type Base struct {
	Path            string `json:"path"` // "": a new database, because the log contains everything from the beginning
	ConsistentIndex uint64 `json:"consistentIndex"`
	Revision        int64  `json:"revision"`
	Own             bool   `json:"own"` // it is the winner's own database
}

// Directory describes a source and its part in the election.
type Directory struct {
	Dir             string `json:"dir"`
	WALDir          string `json:"walDir,omitempty"` // "": in Dir
	MemberID        string `json:"memberID"`         // in hexadecimal
	Name            string `json:"name"`
	Term            uint64 `json:"term"` // term of the last entry
	LastIndex       uint64 `json:"lastIndex"`
	CommitIndex     uint64 `json:"commitIndex"`
	ConsistentIndex uint64 `json:"consistentIndex"` // of the db
	Revision        int64  `json:"revision"`        // of the db
	Vote            bool   `json:"vote"`            // it counts for the proof
	Winner          bool   `json:"winner"`          // it has the most recent log
	Sound           bool   `json:"sound"`           // its db has passed all checks, and its complete log can be read
	Why             string `json:"why"`             // why it won or lost, or has no vote
}

// Configuration contains the voters of the cluster from an entry of the log on.
type Configuration struct {
	From   uint64   `json:"from"`
	Voters []string `json:"voters"` // names, or IDs in hexadecimal
	Given  int      `json:"given"`  // number of voters with a directory that has a vote
	Quorum int      `json:"quorum"`
}

// Member is a member of the old cluster, as the snapshot lists it.
type Member struct {
	ID       string   `json:"id"` // in hexadecimal
	Name     string   `json:"name"`
	PeerURLs []string `json:"peerURLs"`
	Learner  bool     `json:"learner"`
}

// Lost describes the missing end of a damaged log.
type Lost struct {
	After  uint64 `json:"after"`  // last entry that could be read
	At     string `json:"at"`     // position of the damage
	Why    string `json:"why"`    // error at this position
	Beyond uint64 `json:"beyond"` // the log continued at least to this entry; 0: not known
}

// Need is a decision that the user must make.
type Need string

// Kinds of decisions.
const (
	NeedBase    Need = "base"    // set [Config.Base], because no database matches the winner's log
	NeedTail    Need = "tail"    // set [Config.Tail], because there is no majority
	NeedPartial Need = "partial" // set [Config.AllowPartial], because the winner's log is damaged

	NeedDataLoss Need = "dataLoss" // set [Config.AllowDataLoss], because the database cannot be repaired completely
)

// report returns the result of the election.
func (e *election) report(cfg Config) *Report {
	_, last := e.winner.last()
	r := &Report{
		ClusterID:      strconv.FormatUint(e.winner.log.ClusterID, 16),
		Majority:       e.majority,
		CommittedIndex: e.proven,
		LastIndex:      last,
		Unproven:       last - e.proven,
		Tail:           cfg.Tail,
		Lost:           e.lost(),
		Notes:          e.notes(cfg),
		ComparedFrom:   e.winner.comparedFrom,
		EqualDBs:       e.equalDBs,
		Base:           Base{e.winner.db, e.winner.applied(), e.winner.revision, e.winner.db == e.winner.own.db},
	}

	if r.Tail == TailDefault && e.majority {
		r.Tail = TailInclude
	}

	if loss := e.winner.facts.Loss; loss != nil && e.inherits(loss) {
		r.Loss = loss
	} else if loss != nil {
		r.Notes = append(r.Notes, loss.Warning())
	}
	r.Loss = cmp.Or(e.uncompared(), e.later, r.Loss)
	r.setRepair(e.repaired)

	r.AppliedIndex = e.target(cfg)
	r.Replayed = r.AppliedIndex - e.winner.applied()
	r.Needs = e.needs(cfg, r)

	for _, m := range append([]*member{e.winner}, e.members...) { // check the winner first, because it has the newest data
		if how := m.dir.V2Keys(m.log); how != "" && e.winner.mayServeV2() {
			r.V2Keys = true
			r.Notes = append(r.Notes, how)
			break
		}
	}

	hasAllEntries := r.Majority && r.AppliedIndex == last && !e.baseIsAhead()
	trustedDB := e.winner.dbErr == nil && e.dispute == ""
	r.Doubt = e.doubtOfInput(cfg)
	r.Complete = hasAllEntries && trustedDB && !r.V2Keys && r.Loss == nil && r.Doubt == ""

	for _, m := range e.members {
		r.Directories = append(r.Directories, e.directory(m))
	}
	for _, c := range e.configurations {
		r.Configurations = append(r.Configurations, Configuration{c.From, e.winner.names(c.Voters), e.votes(c), c.Quorum()})
	}
	return r
}

// doubtOfInput returns why the files that were used may be the wrong ones, or "". The notes have the details.
func (e *election) doubtOfInput(cfg Config) string {
	for _, m := range e.members {
		if m.hasUnusedDB && cfg.Base == "" || len(e.otherLogs(m)) > 0 {
			return m.Dir + " contains other data of etcd, which was not used"
		}
	}
	if e.unproven {
		return e.base.db + " cannot be compared with the WAL"
	}
	return ""
}

// inherits reports whether the loss of an earlier salvage makes the result partial, too. It does for a base, and for data that
// was just restored. After a cluster has written to the data, the old loss is only a note, because no write of that cluster is missing.
func (e *election) inherits(earlier *schema.Loss) bool {
	justRestored := e.winner.hasFirstSegment() && e.winner.revision <= earlier.Revision
	return e.base != nil || justRestored
}

// target returns the entry at which the replay ends.
func (e *election) target(cfg Config) uint64 {
	if _, last := e.winner.last(); cfg.Tail != TailCommitted {
		return last
	}
	return e.proven
}

// setRepair adds the result of a repair, which may be nil.
func (r *Report) setRepair(done *repaired) {
	if done == nil {
		return
	}
	r.Loss = cmp.Or(done.loss, r.Loss)
	if done.damage != nil {
		r.Repair = &Repair{Damage: done.damage.Error(), Keys: done.keys}
	}
}

func (m *member) names(ids []uint64) []string {
	names := []string{}
	for _, id := range ids {
		names = append(names, m.name(id))
	}
	slices.Sort(names)
	return names
}

func (e *election) directory(m *member) Directory {
	term, index := m.last()
	return Directory{
		Dir: m.Dir, WALDir: m.WALDir,
		MemberID: strconv.FormatUint(m.log.MemberID, 16), Name: e.winner.name(m.log.MemberID),
		Term: term, LastIndex: index,
		CommitIndex: m.commit(), ConsistentIndex: m.own.applied(), Revision: m.own.revision,
		Vote: e.voter(m) && m.votes(), Winner: m == e.winner, Sound: m.intact() && e.dispute == "" && m.origin.Doubt == "", Why: e.why(m),
	}
}

func (e *election) why(m *member) string {
	term, index := m.last()
	topTerm, topIndex := e.winner.last()
	switch {
	case m == e.winner && m.noVote != "":
		return "it has the most recent WAL, although " + m.noVote
	case m == e.winner && len(e.members) == 1:
		return "it is the only one"
	case m == e.winner:
		return "it has the most recent WAL"
	case m.noVote != "":
		return "no vote: " + m.noVote
	case m.forgot:
		return "no vote: it was started on an empty disk"
	case !e.voter(m):
		return "no vote: it was a learner, or not a member"
	case term < topTerm:
		return fmt.Sprintf("its WAL ends in term %d, before term %d", term, topTerm)
	case index < topIndex:
		return fmt.Sprintf("its WAL ends %d entries earlier", topIndex-index)
	}
	return "its WAL ends at the same entry as the chosen WAL"
}

// voter reports whether m votes in any of the configurations.
func (e *election) voter(m *member) bool {
	return slices.ContainsFunc(e.configurations, func(c datadir.Configuration) bool { return slices.Contains(c.Voters, m.log.MemberID) })
}

func (e *election) lost() *Lost {
	log := e.winner.log
	_, after := e.winner.last()
	switch {
	case log.Damage != nil && log.Damage.CutShort:
		return &Lost{After: after, At: log.Damage.At.String(), Why: log.Damage.Err.Error(), Beyond: max(log.Damage.Beyond, e.knownBeyond(after))}
	case e.winner.noVote != "":
		return &Lost{After: after, At: e.winner.dir.WALDir, Why: e.winner.noVote, Beyond: e.knownBeyond(after)}
	}
	return nil
}

// knownBeyond returns the highest entry after index that is known to be committed, or 0.
func (e *election) knownBeyond(index uint64) uint64 {
	highest := uint64(0)
	for _, m := range e.members {
		if m.commit() > index {
			highest = max(highest, m.commit())
		}
	}
	return highest
}

func (e *election) notes(cfg Config) []string {
	notes := []string{}
	for _, m := range e.members {
		if m.log.Torn {
			notes = append(notes, fmt.Sprintf("%s: the WAL ends with an incomplete write (%s), as after a crash", m.Dir, m.log.TornAt))
		}
		if d := m.pieces[0].Damage; d != nil && !d.CutShort {
			notes = append(notes, fmt.Sprintf("%s: the WAL is damaged at %s, but the database contains these entries", m.Dir, d.At))
		} else if d != nil && m.noVote == "" {
			notes = append(notes, fmt.Sprintf("%s: the WAL is damaged at %s, but its end can be read%s", m.Dir, d.At,
				map[bool]string{true: ", and the missing entries were read from other WALs"}[m == e.winner]))
		}

		if m.forgot {
			notes = append(notes, m.Dir+": etcd was started there on an empty disk, so its WAL may lack writes that it had acknowledged")
		}
		if m.appliedFrom > 0 {
			notes = append(notes, fmt.Sprintf("%s: the WAL has lost entries in an earlier crash, so it is only used from entry %d on", m.Dir, m.appliedFrom))
		}
		if at := m.forced(); at > 0 {
			notes = append(notes, fmt.Sprintf("%s: etcd was started there with --force-new-cluster (entry %d): this has removed the end of its WAL", m.Dir, at))
		}

		if m.own.dbErr != nil && (e.repaired == nil || m != e.winner) {
			notes = append(notes, fmt.Sprintf("%s: its database cannot be used, only its WAL: %v", m.Dir, m.own.dbErr))
		}
		if cfg.Base == "" {
			notes = append(notes, m.found...)
		}
		notes = append(notes, e.otherLogs(m)...)
	}

	if w := e.winner; logcheck.SinceEmpty(w.log) && (w.origin.Doubt != "" || w.origin.Unrelated) {
		notes = append(notes, "if the database was replaced, use only the WAL: "+w.logOnlyCommand(cfg).String())
	}
	notes = append(notes, e.needlessNotes()...)
	if e.filtered != "" {
		notes = append(notes, e.filtered)
	}
	if e.dispute != "" {
		notes = append(notes, e.dispute)
	}
	if e.unproven {
		notes = append(notes, fmt.Sprintf("the WAL has no changes that are also in %s, so that they cannot be compared: make sure that this snapshot is from this cluster, and was taken after its last restore", e.base.db))
	}

	if _, last := e.winner.last(); e.knownBeyond(last) > 0 && e.winner.noVote == "" {
		notes = append(notes, fmt.Sprintf("entry %d is known to have been committed, but no readable WAL contains it", e.knownBeyond(last)))
	}
	return notes
}

// setMembers adds the members in the finished database to the report. It also updates names in the report,
// because the finished database may contain names that the database of a directory did not have yet.
func (r *Report) setMembers(list []schema.Member) {
	names := map[string]string{}
	for _, m := range list {
		id := strconv.FormatUint(m.ID, 16)
		r.Members = append(r.Members, Member{id, m.Name, m.PeerURLs, m.IsLearner})
		names[id] = cmp.Or(m.Name, id)
	}

	for i, d := range r.Directories {
		r.Directories[i].Name = cmp.Or(names[d.MemberID], d.Name)
	}
	for _, c := range r.Configurations {
		for i, voter := range c.Voters {
			c.Voters[i] = cmp.Or(names[voter], voter)
		}
		slices.Sort(c.Voters)
	}

	slices.SortFunc(r.Members, func(a, b Member) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
}
