package s3test

import (
	"slices"
	"strings"
	"time"
)

// AllContradictions returns ways in which the lists of a store can contradict each other or its objects, by name. With
// each of them, the store still shows the truth somewhere.
func AllContradictions() map[string]Contradictions {
	isObject := func(e Listed) bool { return !strings.HasSuffix(e.Key, "/") }
	sameTime := func(e *Listed) { e.LastModified = e.LastModified.Truncate(24 * time.Hour) }
	empty := func([]Listed) []Listed { return nil }
	return map[string]Contradictions{
		"pages overlap":                   {Overlap: true},
		"empty folders":                   {EmptyFolders: true},
		"entries twice":                   {Objects: twice, Versions: twice},
		"objects lack objects":            {Objects: without(isObject)},
		"objects are empty":               {Objects: empty},
		"objects have wrong sizes":        {Objects: each(func(e *Listed) { e.Size++ })},
		"versions lack current versions":  {Versions: without(func(e Listed) bool { return e.IsLatest && !e.Marker })},
		"versions lack markers":           {Versions: without(func(e Listed) bool { return e.Marker })},
		"current versions are empty":      {Versions: each(emptyIfLatest)},
		"versions are outdated":           {Versions: outdated},
		"no version is the latest":        {Versions: each(func(e *Listed) { e.IsLatest = false })},
		"each version is the latest":      {Versions: each(func(e *Listed) { e.IsLatest = true })},
		"earlier versions are the latest": {Versions: each(func(e *Listed) { e.IsLatest = !e.IsLatest })},
		"equal times":                     {Versions: each(sameTime)},
		"equal times, oldest first, no latest": {Versions: func(all []Listed) []Listed {
			slices.Reverse(all)
			return each(func(e *Listed) { sameTime(e); e.IsLatest = false })(all)
		}},
		"equal times, no marker is the latest": {Versions: func(all []Listed) []Listed {
			return each(func(e *Listed) { sameTime(e); e.IsLatest = !e.Marker })(all)
		}},
	}
}

func twice(all []Listed) []Listed { return slices.Repeat(all, 2) }

func without(leftOut func(Listed) bool) func([]Listed) []Listed {
	return func(all []Listed) []Listed { return slices.DeleteFunc(all, leftOut) }
}

func each(change func(*Listed)) func([]Listed) []Listed {
	return func(all []Listed) []Listed {
		for i := range all {
			change(&all[i])
		}
		return all
	}
}

func emptyIfLatest(e *Listed) {
	if e.IsLatest {
		e.Size = 0
	}
}

// outdated returns a list of versions without the last change of each object.
func outdated(all []Listed) (before []Listed) {
	for i, e := range all {
		if !e.IsLatest {
			e.IsLatest = i > 0 && all[i-1].IsLatest
			before = append(before, e)
		}
	}
	return before
}
