// Command registry serves the image archives in directories to the nodes of a lab. It only supports pulls. An image in
// an earlier directory hides one with the same name in a later one.
package main

import (
	"archive/tar"
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"
)

const manifestType = "application/vnd.oci.image.manifest.v1+json"

// request matches the path of a pull. Its groups are the repository, the kind of content, and a tag or digest.
var request = regexp.MustCompile(`^/v2/(.+)/(manifests|blobs)/([^/]+)$`)

// registry is a list of directories. They are read for each request, because a lab adds images before an upgrade.
type registry []string

func main() {
	if len(os.Args) < 3 {
		log.Fatal("usage: registry ADDRESS:PORT DIRECTORY...")
	}
	server := &http.Server{Addr: os.Args[1], Handler: registry(os.Args[2:]), ReadHeaderTimeout: time.Minute}
	log.Fatal(server.ListenAndServe())
}

func (dirs registry) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	parts := request.FindStringSubmatch(r.URL.Path)
	if parts == nil {
		http.NotFound(w, r)
		return
	}
	for _, dir := range dirs {
		archives, _ := filepath.Glob(filepath.Join(dir, "*.tar")) // the pattern is valid
		for _, archive := range archives {
			served, err := serve(w, r, archive, parts[1], parts[3])
			if err != nil {
				log.Printf("%s: %v", archive, err)
			}
			if served {
				return
			}
		}
	}
	log.Printf("no %s", r.URL.Path)
	http.NotFound(w, r)
}

// serve answers the request if the archive has the content.
func serve(w http.ResponseWriter, r *http.Request, archive, repository, reference string) (served bool, err error) {
	f, err := os.Open(archive)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	img, err := read(f)
	if err != nil || img.repository != repository {
		return false, err
	}
	if manifest := fmt.Sprintf("sha256:%x", sha256.Sum256(img.manifest)); reference == img.tag || reference == manifest {
		w.Header().Set("Content-Type", manifestType)
		w.Header().Set("Docker-Content-Digest", manifest)
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(img.manifest))
		return true, nil
	}
	blob, served := img.blobs[reference]
	if served {
		http.ServeContent(w, r, "", time.Time{}, blob)
	}
	return served, nil
}

type image struct {
	repository, tag string // without the host
	manifest        []byte
	blobs           map[string]*io.SectionReader // by digest
}

// read reads an archive of the command image: the configuration and one layer, named after their digests, and manifest.json.
func read(f *os.File) (image, error) {
	img := image{blobs: map[string]*io.SectionReader{}}
	files := tar.NewReader(f)
	var descriptors []map[string]any
	for _, kind := range []string{"application/vnd.oci.image.config.v1+json", "application/vnd.oci.image.layer.v1.tar"} {
		header, err := files.Next()
		if err != nil {
			return img, err
		}
		offset, err := f.Seek(0, io.SeekCurrent)
		if err != nil {
			return img, err
		}
		digest := "sha256:" + strings.TrimSuffix(header.Name, filepath.Ext(header.Name))
		img.blobs[digest] = io.NewSectionReader(f, offset, header.Size)
		descriptors = append(descriptors, map[string]any{"mediaType": kind, "digest": digest, "size": header.Size})
	}
	var names [1]struct{ RepoTags [1]string }
	_, err := files.Next()
	if err = errors.Join(err, json.NewDecoder(files).Decode(&names)); err != nil {
		return img, err
	}
	_, name, _ := strings.Cut(names[0].RepoTags[0], "/")
	img.repository, img.tag, _ = strings.Cut(name, ":")
	img.manifest, err = json.Marshal(map[string]any{"schemaVersion": 2, "mediaType": manifestType, "config": descriptors[0], "layers": descriptors[1:]})
	return img, err
}
