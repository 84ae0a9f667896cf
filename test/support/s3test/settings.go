package s3test

import (
	"io"
	"maps"
	"net/http"
	"strings"
)

// unset contains the settings of a bucket by the parameter of their requests, with the response of Amazon S3 if they
// were never set: the code of an error, or XML.
var unset = map[string]string{
	"versioning":  "<VersioningConfiguration/>",
	"lifecycle":   "NoSuchLifecycleConfiguration",
	"object-lock": "ObjectLockConfigurationNotFoundError",
}

// Configure replaces all settings of the buckets by these, which are XML by the parameter of their requests:
// versioning, lifecycle or object-lock. Requests for the settings in denied return 403, and with "delete" also those
// that delete an object.
func (s *Store) Configure(settings map[string]string, denied ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.settings, s.denied = maps.Clone(settings), map[string]bool{}
	for _, name := range denied {
		s.denied[name] = true
	}
}

// Markers returns the number of delete markers that were created.
func (s *Store) Markers() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.markers
}

func (s *Store) setting(w http.ResponseWriter, method, name string, body []byte) {
	text, found := s.settings[name]
	if !found {
		text = unset[name]
	}
	switch {
	case method == http.MethodPut:
		s.settings[name] = string(body)
	case method == http.MethodDelete:
		delete(s.settings, name)
		w.WriteHeader(http.StatusNoContent)
	case strings.HasPrefix(text, "<"):
		_, _ = io.WriteString(w, text)
	case text == "NotImplemented":
		fail(w, http.StatusNotImplemented, text)
	default:
		fail(w, http.StatusNotFound, text)
	}
}
