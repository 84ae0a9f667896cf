package virtual

import (
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
)

func (s *Store) azure(w http.ResponseWriter, r *http.Request, name string, body []byte) error {
	w.Header().Set("x-ms-request-id", "1")
	q := r.URL.Query()
	switch v, found := s.objects.find(name, q.Get("versionid")); {
	case q.Get("comp") == "list":
		return s.azureList(w, q)
	case q.Get("restype") == "service":
		fmt.Fprint(w, "<StorageServiceProperties><DeleteRetentionPolicy><Enabled>false</Enabled></DeleteRetentionPolicy></StorageServiceProperties>")
	case q.Get("restype") == "container":
	case r.Method == http.MethodPut && found && r.Header.Get("If-None-Match") != "":
		refuse(w, http.StatusConflict, "BlobAlreadyExists")
	case r.Method == http.MethodPut:
		s.objects.add(version{name: name, number: uploaded, content: body})
		w.WriteHeader(http.StatusCreated)
	case r.Method == http.MethodDelete && q.Has("versionid"):
		refuse(w, http.StatusForbidden, "AuthorizationPermissionMismatch")
	case !found:
		refuse(w, http.StatusNotFound, "BlobNotFound")
	case r.Method == http.MethodDelete:
		s.objects.add(version{name: name, marker: true})
		w.WriteHeader(http.StatusAccepted)
	default:
		return s.send(w, r, v)
	}
	return nil
}

func (s *Store) azureList(w io.Writer, v url.Values) error {
	q := query{
		prefix: nameIn(v.Get("prefix")), delimiter: v.Get("delimiter"), from: nameIn(v.Get("startFrom")),
		earlier: strings.Contains(v.Get("include"), "versions"), noMarkers: true,
	}
	q.limit, _ = strconv.Atoi(v.Get("maxresults")) // 0 if it is missing
	if marker := v.Get("marker"); marker != "" {
		q.from = q.after(marker)
	}
	p := s.objects.list(q)
	fmt.Fprint(w, "<EnumerationResults><Blobs>")
	for _, v := range p.versions {
		if err := s.azureEntry(w, v); err != nil {
			return err
		}
	}
	for _, folder := range p.folders {
		fmt.Fprintf(w, "<BlobPrefix><Name>%s</Name></BlobPrefix>", root+folder)
	}
	fmt.Fprintf(w, "</Blobs><NextMarker>%s</NextMarker></EnumerationResults>", p.last)
	return nil
}

// azureEntry writes the element for a version in a list. A deleted blob has no current version.
func (s *Store) azureEntry(w io.Writer, v version) error {
	size, err := s.objects.size(v)
	sum := v.md5()
	fmt.Fprintf(w, "<Blob><Name>%s</Name><VersionId>%s</VersionId><IsCurrentVersion>%t</IsCurrentVersion><Properties><Last-Modified>%s</Last-Modified>"+
		"<Etag>0x%X</Etag><Content-Length>%d</Content-Length><Content-MD5>%s</Content-MD5><BlobType>BlockBlob</BlobType><AccessTier>Hot</AccessTier></Properties></Blob>",
		root+v.name, v.id(), v.latest, v.written.Format(http.TimeFormat), v.written.UnixNano(), size, base64.StdEncoding.EncodeToString(sum[:]))
	return err
}
