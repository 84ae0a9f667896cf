package virtual

import (
	"crypto/md5"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

// State is what has happened to all objects of an archive, in a store that keeps versions.
type State int

// The states.
const (
	Intact   State = iota
	Deleted        // each object has a delete marker
	Repaired       // after the deletion, the first version of each object was stored again
	Pruned         // intact, and before it there is a timeline for each 360 segments (a real hour), which prune has emptied
)

// version is a version of an object, or a delete marker.
type version struct {
	name    string
	written time.Time // it is also the ID
	marker  bool
	latest  bool
	number  int    // of the object in the archive that has the content; uploaded if a request has sent it
	content []byte // only if it is uploaded
}

const uploaded = -1

func (v version) id() string { return v.written.Format("2006-01-02T15:04:05.0000000Z") }

// md5 returns the MD5 of uploaded content. For computed content, it returns that of the name, which is cheaper, and is
// also the same for all copies.
func (v version) md5() [md5.Size]byte {
	if v.number == uploaded {
		return md5.Sum(v.content)
	}
	return md5.Sum([]byte(v.name))
}

// objects contains the computed objects, and the versions that requests have added.
type objects struct {
	archive *Archive
	state   State

	mu    sync.Mutex
	added map[string][]version // by name, the newest first
	names []string             // of added, sorted
}

// versions returns the versions of a name, the newest first. n is the result of Archive.search for it.
func (o *objects) versions(name string, n int) []version {
	all := slices.Clone(o.added[name])
	if a := o.archive; n < a.Objects(a.days) && a.name(n) == name {
		if o.state == Repaired {
			all = append(all, version{name: name, number: n, written: a.End.Add(2 * time.Millisecond)})
		}
		if o.state != Intact {
			all = append(all, version{name: name, marker: true, written: a.End.Add(time.Millisecond)})
		}
		all = append(all, version{name: name, number: n, written: a.written(n)})
	}
	if len(all) > 0 {
		all[0].latest = true
	}
	return all
}

// find returns the version of a name with an ID, or the latest one for "". It does not find delete markers.
func (o *objects) find(name, id string) (v version, found bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, v := range o.versions(name, o.archive.search(name)) {
		if id == "" || id == v.id() {
			return v, !v.marker
		}
	}
	return v, false
}

// add makes v the latest version of its name, and returns it with its ID.
func (o *objects) add(v version) version {
	o.mu.Lock()
	defer o.mu.Unlock()
	if i, found := slices.BinarySearch(o.names, v.name); !found {
		o.names = slices.Insert(o.names, i, v.name)
	}
	v.written, v.latest = time.Now().UTC(), false
	o.added[v.name] = slices.Insert(o.added[v.name], 0, v)
	return v
}

func (o *objects) size(v version) (int, error) {
	if v.number == uploaded {
		return len(v.content), nil
	}
	return o.archive.size(v.number)
}

func (o *objects) content(v version) ([]byte, error) {
	if v.number == uploaded {
		return v.content, nil
	}
	return o.archive.content(v.number)
}

const (
	pageSize = 1000
	// highest sorts after every character in a name.
	highest = "\x7f"
)

// query is a request for a page of a list.
type query struct {
	prefix, delimiter string
	from              string // the first possible name
	limit             int    // of entries; 0 means pageSize
	noMarkers         bool   // the store has no delete markers, so they need no room in a page
	earlier           bool   // also list earlier versions and delete markers
}

// folder returns the common prefix that stands for a name in the list, or "".
func (q query) folder(name string) string {
	rest, matches := strings.CutPrefix(name, q.prefix)
	if i := strings.Index(rest, q.delimiter); matches && q.delimiter != "" && i >= 0 {
		return q.prefix + rest[:i+len(q.delimiter)]
	}
	return ""
}

// after returns the first possible name after a name. If the name is in a folder, that folder is not listed.
func (q query) after(name string) string {
	if folder := q.folder(name); folder != "" {
		return folder + highest
	}
	return name + " "
}

// page is a part of a list. It contains all versions of its names.
type page struct {
	versions []version
	folders  []string
	last     string // the last name or folder if there is another page, or else ""
}

func (o *objects) list(q query) (p page) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if q.limit <= 0 || q.limit > pageSize {
		q.limit = pageSize
	}
	from, last := max(q.from, q.prefix), ""
	for n := o.archive.search(from); ; {
		name := o.first(from, n, q.earlier || o.state != Deleted)
		if name == highest || !strings.HasPrefix(name, q.prefix) {
			return p
		}
		if o.state == Deleted && !q.earlier {
			n = o.archive.search(name)
		}
		all, folder := o.versions(name, n), q.folder(name)
		if from = name + " "; len(all) > len(o.added[name]) {
			n++
		}
		switch {
		case !q.earlier && all[0].marker:
			continue
		case !q.earlier, folder != "":
			all = all[:1]
		case q.noMarkers:
			all = slices.DeleteFunc(all, func(v version) bool { return v.marker })
		}
		if last != "" && len(p.versions)+len(p.folders)+len(all) > q.limit {
			p.last = last
			return p
		}
		if folder == "" {
			p.versions, last = append(p.versions, all...), name
		} else {
			p.folders, last, from = append(p.folders, folder), folder, folder+highest
			n = o.archive.search(from)
		}
	}
}

// first returns the first name that is not before from, or highest if there is none. n is the result of Archive.search
// for from. Without computed, it only considers the names that requests have added.
func (o *objects) first(from string, n int, computed bool) string {
	name := highest
	if computed && n < o.archive.Objects(o.archive.days) {
		name = o.archive.name(n)
	}
	if i, _ := slices.BinarySearch(o.names, from); i < len(o.names) {
		name = min(name, o.names[i])
	}
	return name
}

// addEmptied adds what prune leaves of n hourly timelines: their links, their records, and the entry in the index. The
// links have no content, because a restore of a later time does not read them.
func (o *objects) addEmptied(n int) {
	record := func(name string) {
		seal := mac(mac(o.archive.secret, []byte("pruned")), []byte(name))
		o.add(version{name: fmt.Sprintf("pruned/%s.%x", name, seal[:16]), number: uploaded})
	}
	var lines []string
	for i := range n {
		began := o.archive.Begin(0).Add(time.Duration(i-n) * time.Hour)
		lines = append(lines, archive.NewLine(began))
		o.add(version{name: lines[i] + "/next", number: uploaded})
		record(lines[i] + "/" + archive.NewBase(1, began))
	}
	record(fmt.Sprintf("timelines/%s_%s_%d", lines[0], lines[n-1], n))
}
