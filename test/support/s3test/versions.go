package s3test

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Contradictions makes the lists of a store with versions wrong. Requests for single objects stay right.
type Contradictions struct {
	Objects      func([]Listed) []Listed // changes each list of objects; nil leaves it unchanged
	Versions     func([]Listed) []Listed // changes each list of versions; nil leaves it unchanged
	Overlap      bool                    // each page begins with the last entry of the previous one
	EmptyFolders bool                    // lists of objects contain the folders whose objects were deleted
	Endless      bool                    // in a list of versions, the first page follows the last one
}

// Listed is an entry of a list. The key of a folder ends in a slash.
type Listed struct {
	Key          string
	ID           string `xml:"VersionId,omitempty"`
	IsLatest     bool
	Size         int
	ETag         string
	LastModified time.Time
	Marker       bool `xml:"-"` // it is a delete marker
}

// version is a version of an object.
type version struct {
	id      string
	content []byte // nil: a delete marker
	written time.Time
}

// Heads returns the number of HEAD requests that a store with versions has received.
func (s *Store) Heads() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.heads
}

// Purge deletes an object with all of its versions.
func (s *Store) Purge(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.objects, name)
	delete(s.history, name)
}

// addVersion adds a version, or a delete marker if content is nil. It is at least a millisecond newer than the last one.
func (s *Store) addVersion(name string, content []byte) {
	if !s.habits.Versions {
		return
	}
	s.changes++
	v := version{fmt.Sprint("v", s.changes), content, time.Now().UTC().Truncate(time.Millisecond)}
	if all := s.history[name]; len(all) > 0 && !v.written.After(all[0].written) {
		v.written = all[0].written.Add(time.Millisecond)
	}
	s.history[name] = append([]version{v}, s.history[name]...)
}

// serveVersioned handles the requests that differ in a store with versions, and reports whether r was one of them.
func (s *Store) serveVersioned(w http.ResponseWriter, r *http.Request, name string) bool {
	if r.Method == http.MethodHead {
		s.heads++
	}
	switch source, query := r.Header.Get("X-Amz-Copy-Source"), r.URL.Query(); {
	case name == "":
		s.listVersioned(w, query)
	case source != "":
		_, id, _ := strings.Cut(source, "?versionId=")
		if v, found := s.findVersion(w, name, id); found && s.write(w, r, name, v.content, "") {
			answer(w, "CopyObjectResult", struct{ ETag string }{s.tag(v.content)})
		}
	case r.Method == http.MethodGet, r.Method == http.MethodHead:
		if v, found := s.findVersion(w, name, query.Get("versionId")); found {
			w.Header().Set("X-Amz-Version-Id", v.id)
			w.Header().Set("ETag", s.tag(v.content))
			http.ServeContent(w, r, "", v.written, strings.NewReader(string(v.content)))
		}
	default:
		return false
	}
	return true
}

// findVersion returns a version of an object, or sends an error. The ID "" is the current version.
func (s *Store) findVersion(w http.ResponseWriter, name, id string) (v version, found bool) {
	all := s.history[name]
	switch i := slices.IndexFunc(all, func(v version) bool { return id == "" || v.id == id }); {
	case i < 0 && id != "":
		fail(w, http.StatusNotFound, "NoSuchVersion")
	case i < 0 || all[i].content == nil:
		fail(w, http.StatusNotFound, "NoSuchKey")
	case s.habits.Cold:
		fail(w, http.StatusForbidden, "InvalidObjectState")
	default:
		return all[i], true
	}
	return v, false
}

// entries returns the right list of the objects, or of the versions, directly below prefix.
func (s *Store) entries(prefix, after string, versions bool) (all []Listed) {
	for _, name := range slices.Sorted(maps.Keys(s.history)) {
		rest, below := strings.CutPrefix(name, prefix)
		for i, v := range s.history[name] {
			anyway := versions || s.habits.Contradictions.EmptyFolders && strings.Contains(rest, "/")
			if !below || name <= after || !anyway && (i > 0 || v.content == nil) {
				continue
			}
			e := Listed{Key: name, Size: len(v.content), ETag: s.tag(v.content), LastModified: v.written}
			if versions {
				e.ID, e.IsLatest, e.Marker = v.id, i == 0, v.content == nil
			}
			if folder, _, is := strings.Cut(rest, "/"); is {
				e = Listed{Key: prefix + folder + "/"}
			}
			all = append(all, e)
		}
	}
	return slices.Compact(all)
}

// listVersioned sends a page of a list. The token for the next page is its position in the list.
func (s *Store) listVersioned(w http.ResponseWriter, query url.Values) {
	wrong, versions := s.habits.Contradictions, query.Has("versions")
	all := s.entries(query.Get("prefix"), cmp.Or(query.Get("start-after"), query.Get("key-marker")), versions)
	change, root, token := wrong.Objects, "ListBucketResult", "NextContinuationToken"
	if versions {
		change, root, token = wrong.Versions, "ListVersionsResult", "NextVersionIdMarker"
	}
	if change != nil {
		all = change(all)
	}
	from, _ := strconv.Atoi(cmp.Or(query.Get("continuation-token"), query.Get("version-id-marker")))
	from = min(from, len(all))
	next := min(from+cmp.Or(s.habits.Page, page), len(all))
	if wrong.Overlap && from > 0 {
		from--
	}
	fmt.Fprintf(w, "<%s>", root)
	for _, e := range all[from:next] {
		writeEntry(w, e, versions)
	}
	if next < len(all) || versions && wrong.Endless && len(all) > 0 {
		fmt.Fprintf(w, "<IsTruncated>true</IsTruncated><%[1]s>%d</%[1]s>", token, next%len(all))
	}
	fmt.Fprintf(w, "</%s>", root)
}

func writeEntry(w http.ResponseWriter, e Listed, versions bool) {
	switch {
	case strings.HasSuffix(e.Key, "/"):
		answer(w, "CommonPrefixes", prefix{e.Key})
	case e.Marker:
		answer(w, "DeleteMarker", e)
	case versions:
		answer(w, "Version", e)
	default:
		answer(w, "Contents", e)
	}
}
