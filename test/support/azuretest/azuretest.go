// Package azuretest is a server with the features of Azure Blob Storage that Azurite lacks: versions, soft delete,
// immutability and permissions. It responds as Microsoft's documentation describes, and checks no signatures.
package azuretest

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// Account is the name of the storage account. Its only container is "backups".
const Account = "acme"

// Settings are the settings of the storage account and its container.
type Settings struct {
	Versioning   bool
	SoftDays     int      // for how long soft delete keeps data; 0: it is disabled. Nothing expires.
	Immutable    bool     // the container has an immutability policy
	Inherits     bool     // the container supports immutability policies for versions
	Archived     bool     // all blobs are in the archive tier
	Hierarchical bool     // lists cannot include versions
	Denied       []string // requests that the credentials do not allow: service, container, list, delete, deleteVersion
}

// Server is a storage account.
type Server struct {
	URL string

	mu       sync.Mutex
	settings Settings
	blobs    map[string][]*item // the oldest first
	blocks   map[string][]byte  // by name of the blob and ID
	clock    time.Time          // of the last change
}

// item is a blob, or one of its versions or snapshots.
type item struct {
	content           []byte
	written           time.Time
	version, snapshot string
	base              bool // it is the blob itself, or its current version
	deleted           bool // soft-deleted
}

// pageSize is the maximum number of entries in a response. It is small, so that clients need several pages.
const pageSize = 7

// Start starts a server with an empty container.
func Start(t testing.TB, settings Settings) *Server {
	t.Helper()
	s := &Server{settings: settings, blobs: map[string][]*item{}, blocks: map[string][]byte{}}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	s.URL = server.URL + "/" + Account
	return s
}

// Getenv returns the environment variables with which programs find the server.
func (s *Server) Getenv(name string) string {
	return map[string]string{"AZURE_STORAGE_ACCOUNT": Account, "AZURE_STORAGE_SAS_TOKEN": "sig=tester", "AZURE_STORAGE_SERVICE_ENDPOINT": s.URL}[name]
}

// Configure changes the settings.
func (s *Server) Configure(settings Settings) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.settings = settings
}

// Write creates or overwrites a blob, as another program would.
func (s *Server) Write(name string, content []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.write(name, content)
}

// Delete deletes a blob, as another program would.
func (s *Server) Delete(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delete(name)
}

// Purge deletes a blob, and then each of its versions.
func (s *Server) Purge(name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.delete(name)
	for _, it := range slices.Clone(s.blobs[name]) {
		s.remove(name, it)
	}
}

// Changed returns the time of the last change.
func (s *Server) Changed() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.clock
}

// tick returns a new time, in the format of the IDs of versions and snapshots.
func (s *Server) tick() string {
	s.clock = s.clock.Add(time.Microsecond)
	if now := time.Now().UTC(); now.After(s.clock) {
		s.clock = now
	}
	return s.clock.Format("2006-01-02T15:04:05.0000000Z")
}

// find returns the first item of a blob for which match is true, or nil.
func (s *Server) find(name string, match func(*item) bool) *item {
	if i := slices.IndexFunc(s.blobs[name], match); i >= 0 {
		return s.blobs[name][i]
	}
	return nil
}

func (s *Server) current(name string) *item {
	return s.find(name, func(it *item) bool { return it.base && !it.deleted })
}

func (s *Server) write(name string, content []byte) {
	switch old := s.find(name, func(it *item) bool { return it.base }); {
	case old == nil:
	case old.version != "", s.settings.Versioning && !old.deleted:
		s.retire(old)
	default:
		old.base, old.snapshot = false, s.tick()
		s.remove(name, old)
	}
	id := s.tick()
	if !s.settings.Versioning {
		id = ""
	}
	s.blobs[name] = append(s.blobs[name], &item{content: content, written: s.clock, version: id, base: true})
}

// retire makes a blob a previous version.
func (s *Server) retire(it *item) {
	if it.base = false; it.version == "" {
		it.version = s.tick()
	}
}

// remove soft-deletes an item, or deletes it permanently.
func (s *Server) remove(name string, it *item) {
	s.tick()
	if it.deleted = it.deleted || s.settings.SoftDays > 0; !it.deleted {
		s.blobs[name] = slices.DeleteFunc(s.blobs[name], func(other *item) bool { return other == it })
	}
}

func (s *Server) delete(name string) {
	for _, it := range slices.Clone(s.blobs[name]) {
		switch {
		case it.deleted:
		case it.base && (it.version != "" || s.settings.Versioning):
			s.tick()
			s.retire(it)
		case it.base, it.snapshot != "":
			s.remove(name, it)
		}
	}
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.Header().Set("x-ms-error-code", code)
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
}

// denies responds with an error if the credentials do not allow a request.
func (s *Server) denies(w http.ResponseWriter, request string) bool {
	denied := slices.Contains(s.settings.Denied, request)
	if denied {
		refuse(w, http.StatusForbidden, "AuthorizationPermissionMismatch")
	}
	return denied
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the client is gone
	}
	response := httptest.NewRecorder() // a client that does not read must not block the others
	s.respond(response, r, body)
	maps.Copy(w.Header(), response.Header())
	w.WriteHeader(response.Code)
	_, _ = response.Body.WriteTo(w)
}

func (s *Server) respond(w http.ResponseWriter, r *http.Request, body []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	w.Header().Set("x-ms-request-id", "1")
	container, name, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"+Account+"/"), "/")
	switch query := r.URL.Query(); {
	case query.Get("restype") == "service":
		if !s.denies(w, "service") {
			fmt.Fprintf(w, "<StorageServiceProperties><DeleteRetentionPolicy><Enabled>%t</Enabled><Days>%d</Days></DeleteRetentionPolicy></StorageServiceProperties>", s.settings.SoftDays > 0, s.settings.SoftDays)
		}
	case container != "backups":
		refuse(w, http.StatusNotFound, "ContainerNotFound")
	case query.Get("comp") == "list":
		if !s.denies(w, "list") {
			s.list(w, r)
		}
	case query.Get("restype") == "container":
		if !s.denies(w, "container") {
			w.Header().Set("x-ms-has-immutability-policy", fmt.Sprint(s.settings.Immutable))
			w.Header().Set("x-ms-immutable-storage-with-versioning-enabled", fmt.Sprint(s.settings.Inherits))
		}
	case r.Method == http.MethodPut:
		s.put(w, r, name, body)
	default:
		s.getOrDelete(w, r, name)
	}
}

func (s *Server) put(w http.ResponseWriter, r *http.Request, name string, body []byte) {
	switch r.URL.Query().Get("comp") {
	case "undelete":
		s.tick()
		for _, it := range s.blobs[name] {
			it.deleted = false
		}
		return
	case "block":
		s.blocks[name+" "+r.URL.Query().Get("blockid")] = body
		w.WriteHeader(http.StatusCreated)
		return
	case "blocklist":
		var list struct{ Latest []string }
		if err := xml.Unmarshal(body, &list); err != nil {
			refuse(w, http.StatusBadRequest, "InvalidXmlDocument")
			return
		}
		body = nil
		for _, id := range list.Latest {
			body = append(body, s.blocks[name+" "+id]...)
			delete(s.blocks, name+" "+id)
		}
	}
	switch exists := s.current(name) != nil; {
	case exists && s.settings.Immutable:
		refuse(w, http.StatusConflict, "BlobImmutableDueToPolicy")
	case exists && r.Header.Get("If-None-Match") == "*":
		refuse(w, http.StatusConflict, "BlobAlreadyExists")
	default:
		s.write(name, body)
		w.WriteHeader(http.StatusCreated)
	}
}

func (s *Server) getOrDelete(w http.ResponseWriter, r *http.Request, name string) {
	it, version, snapshot := s.current(name), r.URL.Query().Get("versionid"), r.URL.Query().Get("snapshot")
	if version+snapshot != "" {
		it = s.find(name, func(it *item) bool { return !it.deleted && it.version == version && it.snapshot == snapshot })
	}
	switch deletes := r.Method == http.MethodDelete; {
	case deletes && version == "" && s.denies(w, "delete"), deletes && version != "" && s.denies(w, "deleteVersion"):
	case it == nil:
		refuse(w, http.StatusNotFound, "BlobNotFound")
	case r.Method == http.MethodGet && s.settings.Archived:
		refuse(w, http.StatusConflict, "BlobArchived")
	case !deletes:
		w.Header().Set("x-ms-access-tier", s.tier())
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, it.written.UnixNano()))
		if part := r.Header.Get("x-ms-range"); part != "" {
			r.Header.Set("Range", part)
		}
		http.ServeContent(w, r, "", it.written, bytes.NewReader(it.content))
	case s.settings.Immutable:
		refuse(w, http.StatusConflict, "BlobImmutableDueToPolicy")
	case !it.base:
		s.remove(name, it)
		w.WriteHeader(http.StatusAccepted)
	case r.Header.Get("x-ms-delete-snapshots") == "" && s.find(name, func(it *item) bool { return it.snapshot != "" && !it.deleted }) != nil:
		refuse(w, http.StatusConflict, "SnapshotsPresent")
	default:
		s.delete(name)
		w.WriteHeader(http.StatusAccepted)
	}
}

func (s *Server) list(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	includes := func(what string) bool { return slices.Contains(strings.Split(query.Get("include"), ","), what) }
	if s.settings.Hierarchical && includes("versions") {
		refuse(w, http.StatusBadRequest, "InvalidQueryParameterValue")
		return
	}
	type entry struct{ marker, text string }
	var entries []entry
	prefix := query.Get("prefix")
	for _, name := range slices.Sorted(maps.Keys(s.blobs)) {
		for i, it := range s.blobs[name] {
			rest, matches := strings.CutPrefix(name, prefix)
			if !matches || it.deleted && !includes("deleted") || it.snapshot != "" && !includes("snapshots") || it.snapshot == "" && !it.base && !includes("versions") {
				continue
			}
			e := entry{fmt.Sprintf("%s %04d", name, i), it.describe(name, s.tier(), includes("versions"))}
			if folder, _, below := strings.Cut(rest, "/"); below {
				e = entry{prefix + folder + "/", "<BlobPrefix><Name>" + escape(prefix+folder) + "/</Name></BlobPrefix>"}
			}
			if e.marker >= query.Get("marker") {
				entries = append(entries, e)
			}
		}
	}
	entries = slices.Compact(entries)
	fmt.Fprint(w, "<EnumerationResults><Blobs>")
	for _, e := range entries[:min(pageSize, len(entries))] {
		fmt.Fprint(w, e.text)
	}
	next := ""
	if len(entries) > pageSize {
		next = entries[pageSize].marker
	}
	fmt.Fprintf(w, "</Blobs><NextMarker>%s</NextMarker></EnumerationResults>", escape(next))
}

// tier returns the access tier of all blobs.
func (s *Server) tier() string {
	if s.settings.Archived {
		return "Archive"
	}
	return "Hot"
}

// describe returns the element for an item in a list.
func (it *item) describe(name, tier string, versions bool) string {
	text := "<Blob><Name>" + escape(name) + "</Name>"
	if it.snapshot != "" {
		text += "<Snapshot>" + it.snapshot + "</Snapshot>"
	}
	if it.version != "" && versions {
		text += "<VersionId>" + it.version + "</VersionId>"
		if it.base {
			text += "<IsCurrentVersion>true</IsCurrentVersion>"
		}
	}
	if it.deleted {
		text += "<Deleted>true</Deleted>"
	}
	return text + fmt.Sprintf("<Properties><Last-Modified>%s</Last-Modified><Content-Length>%d</Content-Length><AccessTier>%s</AccessTier></Properties></Blob>", it.written.Format(http.TimeFormat), len(it.content), tier)
}

func escape(text string) string {
	var escaped strings.Builder
	_ = xml.EscapeText(&escaped, []byte(text)) // a Builder returns no error
	return escaped.String()
}
