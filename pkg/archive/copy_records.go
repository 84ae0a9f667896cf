package archive

import (
	"context"
	"errors"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// A record of prune is only copied for what the destination lacks and can no longer get, and only from its last base
// on. An earlier record would mark as pruned what the destination keeps, or hide that it has lost something.

// record is an object in prunedFolder.
type record struct {
	name string
	pruning
}

// records are the records of one folder, in the order in which they must be stored: the kind "all", the kind
// "changes", and the one without a kind, which alone would mean that the snapshot is deleted.
type records []record

func (r record) rank() int {
	switch {
	case r.all:
		return 0
	case r.thinned:
		return 1
	}
	return 2
}

func (all records) merged() (p pruning) {
	for _, r := range all {
		p = pruning{thinned: p.thinned || r.thinned, all: p.all || r.all, to: max(p.to, r.to)}
	}
	return p
}

// deleted reports whether prune has given up the snapshot.
func (all records) deleted() bool { return len(all) > 0 && all.merged().deleted() }

// records returns the authentic records of a timeline by folder, from the folder with the name first on.
func (a *Archive) records(ctx context.Context, line, first string) (map[string]records, error) {
	folder, after := prunedFolder+line+"/", ""
	if first != "" {
		after = folder + first
	}
	names, err := a.recordNames(ctx, folder, after)
	if err != nil {
		return nil, err
	}
	all := map[string]records{}
	for _, name := range names {
		for folder, p := range a.Key.parsePrunings(line, []string{name}) {
			all[folder] = append(all[folder], record{name, p})
			slices.SortFunc(all[folder], func(a, b record) int { return a.rank() - b.rank() })
		}
	}
	return all, nil
}

// recordNames returns the names in a folder of records that follow after, including deleted ones if versions are used.
func (a *Archive) recordNames(ctx context.Context, folder, after string) (names []string, err error) {
	store := a.Bucket
	if v, is := store.(*versions); is {
		all, err := v.list(ctx, folder, after)
		for _, version := range all {
			names = append(names, version.Name)
		}
		if store = v.Versioned; !errors.Is(err, bucket.ErrNoVersions) {
			return slices.Compact(names), err
		}
	}
	for e, err := range store.List(ctx, folder, after) {
		if err != nil {
			return nil, err
		}
		names = append(names, e.Name)
	}
	return names, nil
}

func (p *folderPair) sourceRecords() records { return p.line.sourceRecords[p.source.Name] }

// storeRecords stores those of the records that the destination lacks.
func (p *folderPair) storeRecords(ctx context.Context, all records) error {
	l, name := p.line, p.source.Name
	for _, r := range all {
		if slices.Contains(l.copyRecords[name], r) {
			continue
		}
		if err := p.storeBytes(ctx, r.name, nil); err != nil {
			return err
		}
		if l.to.prunings == nil {
			l.to.prunings = map[string]pruning{}
		}
		l.copyRecords[name] = append(l.copyRecords[name], r)
		l.to.prunings[name] = append(records{{pruning: l.to.prunings[name]}}, r).merged()
		p.copy.thinned = l.to.prunings[name].thinned
	}
	return nil
}

// sealRecord stores records that the source does not have. It needs the key.
func (p *folderPair) sealRecord(ctx context.Context, g given) error {
	kind := pruning{thinned: g.kind == prunedChanges, all: g.kind == prunedAll, to: g.to}
	names := p.to.Key.recordNames(p.source, g.kind, g.to)
	return p.storeRecords(ctx, records{{names[0], kind}, {name: names[1]}})
}

// completeRecords stores the record without a kind, if an interrupted copy has only stored the one before it.
func (p *folderPair) completeRecords(ctx context.Context) error {
	if p.source.Name < p.line.last {
		return nil
	}
	if !p.copy.complete && p.sourceRecords().deleted() {
		return p.storeRecords(ctx, p.sourceRecords())
	}
	return p.storeRecords(ctx, slices.DeleteFunc(slices.Clone(p.sourceRecords()), func(r record) bool { return r.all || r.thinned }))
}

// recordAbsent copies the records of a folder whose base the destination does not get.
func (p *folderPair) recordAbsent(ctx context.Context) error {
	switch all := p.sourceRecords(); {
	case len(all) == 0:
		return nil
	case !all.deleted():
		if p.baseErr == nil {
			p.recordUnusable(p.source.path(baseName), errKept(p.source))
		}
		return nil
	case p.source.Name < p.line.last:
		return nil
	case p.copy.thinned && !all.merged().all && p.result.Sealed: // an interrupted copy has promised the snapshot
		return p.sealRecord(ctx, given{prunedAll, p.line.to.prunings[p.source.Name].to})
	}
	return p.storeRecords(ctx, p.sourceRecords())
}

// canRecordChanges reports whether the destination can get a record that only the changes of the folder were pruned.
func (p *folderPair) canRecordChanges() bool {
	all := p.sourceRecords()
	return all.merged().thinned || len(all) > 0 && p.result.Sealed
}

// recordLacking records that changes were pruned, if the destination has the snapshot of a folder, and lacks changes
// that the source has pruned.
func (p *folderPair) recordLacking(ctx context.Context) error {
	all := p.sourceRecords()
	finished := func() bool { return p.copy.complete && p.source.Name < p.line.last }
	if len(all) == 0 || p.whole || finished() {
		return nil
	}
	end := all.merged().to
	if end == 0 {
		end = p.next
	}
	reach, _ := p.copy.Reach()
	gapless := reach >= end && len(p.copy.Gaps()) == 0
	usable := func() bool { return len(p.copy.Changes) > 0 || !all.merged().thinned }
	if gapless && usable() {
		return nil
	}
	switch {
	case all.merged().thinned:
		return p.storeRecords(ctx, slices.DeleteFunc(slices.Clone(all), func(r record) bool { return r.all }))
	case p.result.Sealed: // the records of the source would also give up the snapshot
		return p.sealRecord(ctx, given{prunedChanges, end})
	}
	return p.storeRecords(ctx, all)
}
