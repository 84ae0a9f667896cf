package virtual

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"

	"github.com/etcd-restore/etcd-restore/test/support/s3test"
)

// s3Time is the format of times in lists. Amazon S3 rounds them to seconds.
const s3Time = "2006-01-02T15:04:05Z"

func (s *Store) s3(w http.ResponseWriter, r *http.Request, name string, body []byte) (err error) {
	if strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING") { // signed chunks
		if body, err = io.ReadAll(httputil.NewChunkedReader(bytes.NewReader(body))); err != nil {
			return err
		}
	}
	switch q := r.URL.Query(); {
	case q.Has("versions"), q.Has("list-type"):
		return s.s3List(w, q)
	case q.Has("delete"):
		return s.s3DeleteMany(w, body)
	case name == "": // settings of the bucket, and its unfinished uploads
		empty := s3test.New(s3test.Habits{})
		empty.Configure(map[string]string{"versioning": "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"})
		empty.ServeHTTP(w, r)
	case r.Method == http.MethodDelete && q.Has("versionId"):
		refuse(w, http.StatusForbidden, "AccessDenied")
	case r.Method == http.MethodDelete:
		s.objects.add(version{name: name, marker: true})
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodPut:
		s.s3Put(w, r, name, body)
	default:
		if v, found := s.objects.find(name, q.Get("versionId")); found {
			return s.send(w, r, v)
		}
		refuse(w, http.StatusNotFound, "NoSuchKey")
	}
	return nil
}

// s3Put stores an object, or copies one of its versions.
func (s *Store) s3Put(w http.ResponseWriter, r *http.Request, name string, body []byte) {
	if _, exists := s.objects.find(name, ""); exists && r.Header.Get("If-None-Match") != "" {
		refuse(w, http.StatusPreconditionFailed, "PreconditionFailed")
		return
	}
	source, err := url.Parse(r.Header.Get("X-Amz-Copy-Source"))
	if err != nil || source.Path == "" {
		w.Header().Set("ETag", fmt.Sprintf(`"%x"`, s.objects.add(version{name: name, number: uploaded, content: body}).md5()))
		return
	}
	v, found := s.objects.find(name, source.Query().Get("versionId"))
	if !found {
		refuse(w, http.StatusNotFound, "NoSuchVersion")
		return
	}
	v = s.objects.add(v)
	fmt.Fprintf(w, `<CopyObjectResult><LastModified>%s</LastModified><ETag>"%x"</ETag></CopyObjectResult>`, v.written.Format(s3Time), v.md5())
}

func (s *Store) s3DeleteMany(w io.Writer, body []byte) error {
	var request struct {
		Keys []string `xml:"Object>Key"`
	}
	err := xml.Unmarshal(body, &request)
	fmt.Fprint(w, "<DeleteResult>")
	for _, key := range request.Keys {
		s.objects.add(version{name: nameIn(key), marker: true})
		fmt.Fprintf(w, "<Deleted><Key>%s</Key></Deleted>", key)
	}
	fmt.Fprint(w, "</DeleteResult>")
	return err
}

func (s *Store) s3List(w io.Writer, v url.Values) error {
	q := query{prefix: nameIn(v.Get("prefix")), delimiter: v.Get("delimiter"), earlier: v.Has("versions")}
	q.limit, _ = strconv.Atoi(v.Get("max-keys")) // 0 if it is missing
	q.from = q.after(nameIn(cmp.Or(v.Get("continuation-token"), v.Get("start-after"), v.Get("key-marker"))))
	p := s.objects.list(q)
	list, next := "ListBucketResult", "NextContinuationToken"
	if q.earlier {
		list, next = "ListVersionsResult", "NextKeyMarker"
	}
	fmt.Fprintf(w, `<?xml version="1.0" encoding="UTF-8"?><%s><Name>backups</Name><Prefix>%s</Prefix><IsTruncated>%t</IsTruncated>`, list, root+q.prefix, p.last != "")
	if p.last != "" {
		fmt.Fprintf(w, "<%s>%s</%[1]s>", next, root+p.last)
	}
	for _, v := range p.versions {
		if err := s.s3Entry(w, v, q.earlier); err != nil {
			return err
		}
	}
	for _, folder := range p.folders {
		fmt.Fprintf(w, "<CommonPrefixes><Prefix>%s</Prefix></CommonPrefixes>", root+folder)
	}
	fmt.Fprintf(w, "</%s>", list)
	return nil
}

// s3Entry writes the element for a version in a list. With earlier, it is a list of versions.
func (s *Store) s3Entry(w io.Writer, v version, earlier bool) error {
	text := fmt.Sprintf("<Key>%s</Key><LastModified>%s</LastModified>", root+v.name, v.written.Format(s3Time))
	element := "Contents"
	if earlier {
		element, text = "Version", text+fmt.Sprintf("<VersionId>%s</VersionId><IsLatest>%t</IsLatest>", v.id(), v.latest)
	}
	if v.marker {
		fmt.Fprintf(w, "<DeleteMarker>%s</DeleteMarker>", text)
		return nil
	}
	size, err := s.objects.size(v)
	fmt.Fprintf(w, "<%s>%s<ETag>&quot;%x&quot;</ETag><Size>%d</Size><StorageClass>STANDARD</StorageClass></%[1]s>", element, text, v.md5(), size)
	return err
}
