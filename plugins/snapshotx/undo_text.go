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
	if d, found := r.deletion(); found {
		p.Fact("Deletion:", "%s", deletionWords(d))
		if len(r.from.history.Leased) > 0 {
			p.Fact("", "Keys with a lease are not counted.")
		}
		if d.Truncated {
			p.Fact("", "It may have begun before etcd's last compaction. For keys that it deleted earlier, use an older backup.")
		}
		if d.Untimed() {
			p.Fact("Time:", "unknown, because etcd does not record it")
		}
	} else if h := r.from.history; h != nil {
		p.Fact("Deletion:", "none since revision %d, so this is the newest state", h.Oldest.Revision)
		p.Fact("", "For values that were overwritten, add --force and an earlier point in time, as in URL@-10m.")
	}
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

// leaseWords returns whether a key that was selected alone gets its lease again, as text. It returns "" if it had none.
func (r *undoReport) leaseWords() string {
	switch first := r.plan.Items[0]; {
	case r.plan.Lease != 0:
		return fmt.Sprintf("the key gets its lease %016x again, and expires with it", r.plan.Lease)
	case first.Writes() && first.Lease != 0:
		return "its lease has ended, so the key gets none, and will not expire"
	}
	return ""
}

func (r *undoReport) summarize(p *output.Page) {
	var others []string
	for _, kind := range []struct {
		n     int
		words string
	}{{r.Same, "unchanged"}, {r.Differs, "with another value"}, {r.Leased, "with a lease"}} {
		if kind.n > 0 {
			others = append(others, fmt.Sprintf("%d %s", kind.n, kind.words))
		}
	}
	rest := output.Prefixed("; ", strings.Join(others, ", "))

	switch writes := r.Create + r.Replace; {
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
