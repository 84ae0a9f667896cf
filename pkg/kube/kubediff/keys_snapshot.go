package kubediff

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// rangeSize is the largest number of a snapshot's keys in a range.
const rangeSize = 128

// CompareKeys compares a snapshot with the etcd that ask reaches.
func CompareKeys(ctx context.Context, index *kubeobject.Index, ask func(context.Context, Question) (Answer, error)) (*RestoreSummary, error) {
	parts := divide(index)
	q := Question{Prefix: index.Prefix}
	for _, p := range parts {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		for _, e := range p.entries {
			stored, err := sumOf(index, e)
			if err != nil {
				return nil, err
			}
			p.Sum += stored
			q.Revision = max(q.Revision, e.Mod)
		}
		q.Ranges = append(q.Ranges, p.KeyRange)
	}

	a, err := ask(ctx, q)
	if err != nil {
		return nil, err
	}
	if a.Compared <= 0 || a.Compared > len(parts) {
		return nil, errors.New(cmp.Or(a.Stopped, "the response does not match the snapshot"))
	}

	j := judge{index: index, layout: kubeobject.NewLayout(index.Prefix)}
	for i, p := range parts[:a.Compared] {
		if live, differs := a.Differ[i]; differs {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			if err := j.compare(p.entries, live); err != nil {
				return nil, err
			}
		}
	}

	summary := j.Summary()
	if a.Compared < len(parts) {
		summary.Unknown = a.Stopped + "; not completely compared: " + notation.Some(resourcesIn(parts[a.Compared:]), 5)
	}
	return summary, nil
}

// sumOf returns the checksum of an object of the snapshot.
func sumOf(index *kubeobject.Index, e kubeobject.Entry) (checksum uint64, err error) {
	err = index.Value(e, func(value []byte) error {
		checksum = sum(e.Key, value)
		return nil
	})
	return checksum, err
}

// part is a range with the objects of the snapshot in it, which belong to one resource.
type part struct {
	KeyRange
	entries []kubeobject.Entry
}

// divide returns ranges that cover all keys below the prefix, except for the resources of the snapshot that are only noise.
// The namespaces come first, because they show the largest losses.
func divide(index *kubeobject.Index) []part {
	var namespaces, others []part
	current := part{KeyRange: KeyRange{From: index.Prefix + "/"}}
	cut := func(end, next string) {
		current.End = end
		if len(current.entries) > 0 && isNamespace(current.entries[0].Path) {
			namespaces = append(namespaces, current)
		} else if current.From < end {
			others = append(others, current)
		}
		current = part{KeyRange: KeyRange{From: next}}
	}

	for e := range index.All() {
		if e.Key < current.From || !isObject(e.Key, e.Path) {
			continue
		}

		dir, end := e.Dir()
		switch {
		case IsNoise(kubeobject.Path{Resource: e.Resource}):
			cut(dir, end)
		case dir > current.From:
			cut(dir, dir)
		case len(current.entries) == rangeSize:
			cut(e.Key, e.Key)
		}

		if !IsNoise(e.Path) {
			current.entries = append(current.entries, e)
		}
	}

	cut(index.Prefix+"0", "") // the character after the slash
	return append(namespaces, others...)
}

func resourcesIn(parts []part) (names []string) {
	for _, p := range parts {
		if len(p.entries) > 0 {
			names = append(names, p.entries[0].Resource.String())
		}
	}
	return append(slices.Compact(names), "new resources")
}

// judge counts the changes in the ranges that differ.
type judge struct {
	RestoreCounter
	index  *kubeobject.Index
	layout *kubeobject.Layout
}

// compare merges the sorted keys of both sides of a range.
func (j *judge) compare(stored []kubeobject.Entry, live []Key) (err error) {
	for len(stored)+len(live) > 0 && err == nil {
		onlyStored := len(live) == 0
		onlyLive := len(stored) == 0
		if len(stored) > 0 && len(live) > 0 { // the other side lacks the smaller key
			onlyStored = stored[0].Key < live[0].Key
			onlyLive = live[0].Key < stored[0].Key
		}

		switch {
		case onlyStored:
			err = j.add(Restore, stored[0], nil)
			stored = stored[1:]
		case onlyLive:
			was := cmp.Or(live[0].Essence, &unstructured.Unstructured{})
			j.Add(Judge(j.layout.Path(live[0].Key), nil, was, Options{}))
			live = live[1:]
		default:
			var checksum uint64
			if checksum, err = sumOf(j.index, stored[0]); err == nil && checksum != live[0].Sum {
				err = j.add(Alter, stored[0], live[0].Essence)
			}
			stored = stored[1:]
			live = live[1:]
		}
	}
	return err
}

// add counts the change of an object of the snapshot. was is the essence of the live object, or nil.
func (j *judge) add(op Op, e kubeobject.Entry, was *unstructured.Unstructured) error {
	change := Change{Op: op, Path: e.Path}
	liveContentUnknown := op == Alter && was == nil
	if !ContentMatters(e.Resource) || liveContentUnknown {
		j.Add(change)
		return nil
	}
	return j.index.Value(e, func(value []byte) error {
		if will := Essence(e.Resource, value); will != nil {
			change = Judge(e.Path, will, was, Options{})
		}
		j.Add(change)
		return nil
	})
}
