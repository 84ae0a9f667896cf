package snapshotx

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/backup/keyundo"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// keyGroup contains the keys that the text lists under one title.
type keyGroup struct {
	title string
	keys  []undoKeyJSON
}

// groups returns the groups that have keys. Those that need the user's attention come last, next to the summary.
func (r *undoReport) groups() (all []keyGroup) {
	add := func(title string, result keyundo.Result, actions ...keyundo.Action) {
		g := keyGroup{title: title}
		for _, k := range r.Keys {
			if k.Result == string(result) && slices.Contains(actions, keyundo.Action(k.Action)) {
				g.keys = append(g.keys, k)
			}
		}
		if len(g.keys) > 0 {
			all = append(all, g)
		}
	}

	written := []keyundo.Action{keyundo.Create, keyundo.Replace}
	if r.DryRun {
		add("To create", "", keyundo.Create)
		add("To replace", "", keyundo.Replace)
	} else {
		add("Created", keyundo.Restored, keyundo.Create)
		add("Replaced", keyundo.Restored, keyundo.Replace)
	}
	add("Left out, because another deletion has removed them", "", keyundo.Spared)
	add("Left out because of a lease; to restore one, select it without --prefix", "", keyundo.Leased)
	add("Left with another value; --force replaces it", "", keyundo.Differs)
	add("Not restored, because another client has changed them since the plan", keyundo.Changed, written...)
	add("Not restored, because they are too large for etcd", keyundo.TooLarge, written...)
	add("Sent, but not read back", keyundo.Unverified, written...)
	if !r.DryRun {
		add("Not written", "", written...)
	}
	return all
}

// words returns the result as text for the user.
func (r *undoReport) words() string {
	var p output.Page
	p.Fact("Source:", "%s, revision %d", r.Source, r.Revision)
	r.describeSearch(&p)
	p.Fact("Cluster:", "%s", r.Endpoint)
	p.Fact("Lease:", "%s", r.leaseWords())

	for _, g := range r.groups() {
		p.Section("%s:", g.title)
		for _, k := range g.keys[:min(len(g.keys), mostKeys)] {
			p.Raw("  " + k.Key)
		}
		if more := len(g.keys) - mostKeys; more > 0 {
			p.Raw(fmt.Sprintf("  and %d more, which -w json lists", more))
		}
	}

	r.summarize(&p)
	return strings.TrimSuffix(p.String(), "\n")
}

// describeSearch adds the deletion, and the limits of the search for it.
func (r *undoReport) describeSearch(p *output.Page) {
	h := r.from.History
	_, _, isArchive := r.options.Archives.Named(r.Source)
	if d := r.from.Deletion; d != nil {
		p.Fact("Deletion:", "%s", deletionWords(*d))
		if h != nil && len(h.Leased) > 0 {
			p.Fact("", "Keys with a lease are not counted.")
		}
		if d.Truncated {
			p.Fact("", "It may have begun before etcd's last compaction. For keys that it deleted earlier, use an older backup.")
		}
		if d.Untimed() {
			p.Fact("Time:", "unknown, because etcd does not record it")
		}
	} else if h != nil && isArchive {
		p.Fact("Deletion:", "none since revision %d, so this is the newest state", h.Oldest.Revision)
		p.Fact("", "For values that were overwritten, add --force and an earlier point in time, as in URL@-10m.")
	}

	if h != nil && h.UnseenTo > 0 {
		p.Fact("Unknown:", "the keys and values that were written in revisions %d to %d, and then deleted. The source ends before them, "+
			"and etcd has compacted them or does not show them to this user", h.UnseenFrom, h.UnseenTo)
	}
}

// leaseWords returns which lease a key gets that was selected alone, as text. It returns "" if it gets none.
func (r *undoReport) leaseWords() string {
	switch {
	case r.plan.NewLease:
		return fmt.Sprintf("its lease has ended, and it may be a lock, so the key expires after %.0f seconds. To keep it, write it again with etcdctl put",
			keyundo.LeaseTTL.Seconds())
	case r.plan.Lease != 0:
		return fmt.Sprintf("the key gets its lease %016x again, and expires with it", r.plan.Lease)
	}
	return ""
}

func (r *undoReport) summarize(p *output.Page) {
	var others []string
	for _, kind := range []struct {
		n     int
		words string
	}{{r.Same, "unchanged"}, {r.Differs, "with another value"}, {r.Leased, "with a lease"}, {r.Spared, "of other deletions still missing"}} {
		if kind.n > 0 {
			others = append(others, fmt.Sprintf("%d %s", kind.n, kind.words))
		}
	}
	rest := output.Prefixed("; ", strings.Join(others, ", "))

	switch writes := r.Create + r.Replace; {
	case writes == 0 && r.Differs+r.Spared > 0:
		p.Section("No key is restored%s.", rest)
	case writes == 0:
		p.Section("Nothing to restore%s.", rest)
	case r.DryRun:
		p.Section("%s to restore%s.", output.Count(writes-r.count(keyundo.Changed), "key"), rest)
		p.Line("Nothing was changed. To restore:")
		p.Command(r.Command)
	case r.Restored == writes:
		p.Section("%s restored and read back%s.", output.Count(writes, "key"), rest)
	default:
		p.Section("%d of %s restored and read back%s.", r.Restored, output.Count(writes, "key"), rest)
	}
}
