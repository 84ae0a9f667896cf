package virtual

import (
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"time"
)

// Options configure a Store.
type Options struct {
	State State
	Delay time.Duration // before each response
	Log   io.Writer     // receives a line for each request; nil: there is no log
}

// Store is a server on loopback that contains an archive, and keeps versions. It checks no signatures. Requests can
// add and delete objects, which does not change the Archive. Earlier versions cannot be deleted.
type Store struct {
	objects objects
	options Options
	server  *httptest.Server

	mu      sync.Mutex
	counts  Counts
	running int // requests
}

// Counts describe the requests that a Store has received.
type Counts struct {
	Requests int
	Bytes    int       // in the bodies of requests and responses
	AtOnce   int       // highest number of simultaneous requests
	First    time.Time // when the first one arrived; zero if there was none
}

// The places of the archive in a Store.
const (
	S3    = "s3://backups/" + root
	Azure = "azure://backups/" + root

	root    = "prod/"
	account = "acme"
)

// Start starts a store. The caller must close it.
func (a *Archive) Start(o Options) *Store {
	s := &Store{objects: objects{archive: a, state: o.State, added: map[string][]version{}}, options: o}
	if o.State == Pruned {
		s.objects.state = Intact
		s.objects.addEmptied(max(1, 24*a.days*a.segments/RealSegments))
	}
	s.server = httptest.NewServer(http.HandlerFunc(s.serve))
	return s
}

// Close ends the server.
func (s *Store) Close() { s.server.Close() }

// Env returns the environment variables with which programs find the store.
func (s *Store) Env() map[string]string {
	return map[string]string{
		"AWS_ENDPOINT_URL_S3": s.server.URL, "AWS_REGION": "us-east-1", "AWS_ACCESS_KEY_ID": "tester", "AWS_SECRET_ACCESS_KEY": "tester", "AWS_EC2_METADATA_DISABLED": "true",
		"AZURE_STORAGE_ACCOUNT": account, "AZURE_STORAGE_SAS_TOKEN": "sig=tester", "AZURE_STORAGE_SERVICE_ENDPOINT": s.server.URL + "/" + account,
	}
}

// Take returns the counts since its last call.
func (s *Store) Take() Counts {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.counts
	s.counts = Counts{}
	return c
}

// Changed returns the number of objects that requests have written or deleted.
func (s *Store) Changed() int {
	s.objects.mu.Lock()
	defer s.objects.mu.Unlock()
	return len(s.objects.names)
}

func (s *Store) serve(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return // the client is gone
	}
	due, response := s.begin().Add(s.options.Delay), httptest.NewRecorder()
	if path, is := strings.CutPrefix(r.URL.Path, "/"+account); is {
		err = s.azure(response, r, nameIn(path), body)
	} else {
		err = s.s3(response, r, nameIn(r.URL.Path), body)
	}
	if err != nil {
		response = httptest.NewRecorder()
		refuse(response, http.StatusBadRequest, err.Error())
	}
	time.Sleep(time.Until(due))
	s.end(r, response.Code, len(body)+response.Body.Len())
	maps.Copy(w.Header(), response.Header())
	w.WriteHeader(response.Code)
	_, _ = response.Body.WriteTo(w) // fails if the client is gone
}

// nameIn returns the name of the object in the path of a URL, or "".
func nameIn(path string) string {
	_, name, _ := strings.Cut(path, root)
	return name
}

// begin counts a request, and returns the time.
func (s *Store) begin() time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	if s.counts.First.IsZero() {
		s.counts.First = now
	}
	s.running++
	s.counts.Requests++
	s.counts.AtOnce = max(s.counts.AtOnce, s.running)
	return now
}

// end counts and logs a response.
func (s *Store) end(r *http.Request, status, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running--
	s.counts.Bytes += size
	if s.options.Log != nil {
		uri, _ := url.PathUnescape(r.RequestURI) // the server has accepted it
		fmt.Fprintf(s.options.Log, "%s %s %d %d %q\n", time.Now().Format("15:04:05.000"), r.Method, status, size, uri)
	}
}

// refuse sends an error that the clients of both kinds of stores understand.
func refuse(w http.ResponseWriter, status int, code string) {
	w.Header().Set("x-ms-error-code", code)
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%[1]s</Message></Error>", code)
}

// send responds with the content of a version.
func (s *Store) send(w http.ResponseWriter, r *http.Request, v version) error {
	content, err := s.objects.content(v)
	w.Header().Set("ETag", fmt.Sprintf(`"%x"`, v.md5()))
	w.Header().Set("Content-Type", "application/octet-stream")
	http.ServeContent(w, r, "", v.written, bytes.NewReader(content))
	return err
}
