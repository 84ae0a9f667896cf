//go:build release

package release

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// notices is the name of the file with the licenses of other projects.
const notices = "THIRD_PARTY_NOTICES"

// requireNoticesInFiles checks the notices in all archives and packages.
func requireNoticesInFiles(t *testing.T, dist string) {
	for _, name := range published(t, dist) {
		if name == "SHA256SUMS" {
			continue
		}
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(dist, name)
			dir := t.TempDir()
			switch filepath.Ext(name) {
			case ".rpm": // it has the programs of the deb, and its header has the digest of each file
				digest := fmt.Appendf(nil, "%x", sha256.Sum256(read(t, dist, "../bin", notices)))
				if !bytes.Contains(read(t, file), digest) {
					t.Errorf("%s is missing", notices)
				}
				return
			case ".deb":
				run(t, dir, nil, "dpkg", "--extract", file, ".")
			case ".zip":
				files, err := zip.OpenReader(file)
				kit.Must(t, err)
				kit.Must(t, os.CopyFS(dir, files), files.Close())
			default:
				run(t, dir, nil, "tar", "-xf", file)
			}
			requireNotices(t, dir)
		})
	}
}

// requireNoticesInImages checks the image of "make image". The image of a release needs Docker, so only its recipe is checked.
func requireNoticesInImages(t *testing.T, clone string) {
	run(t, clone, nil, "make", "image", "ARCH="+runtime.GOARCH)
	image := t.TempDir()
	run(t, image, nil, "tar", "-xf", filepath.Join(clone, "bin/image.tar"))
	var manifest [1]struct{ Layers [1]string }
	kit.Must(t, json.Unmarshal(read(t, image, "manifest.json"), &manifest))
	root := t.TempDir()
	run(t, root, nil, "tar", "-xf", filepath.Join(image, manifest[0].Layers[0]))
	requireNotices(t, root)

	for file, keyword := range map[string]string{".goreleaser.Dockerfile": "COPY", ".goreleaser.yml": "extra_files:"} {
		if !regexp.MustCompile(keyword + ".* bin/" + notices).Match(read(t, clone, file)) {
			t.Errorf("%s does not add %s to the image", file, notices)
		}
	}
}

// requireNotices checks that the notices below dir cover Go, and each module in the build information of each program there.
func requireNotices(t *testing.T, dir string) {
	t.Helper()
	var text []byte
	var modules []string
	kit.Must(t, filepath.WalkDir(dir, func(file string, _ fs.DirEntry, err error) error {
		if filepath.Base(file) == notices {
			text = read(t, file)
		}
		if info, notGo := buildinfo.ReadFile(file); notGo == nil {
			for _, m := range info.Deps {
				modules = append(modules, m.Path)
			}
		}
		return err
	}))
	if len(text) == 0 || len(modules) == 0 {
		t.Fatalf("%s has %d bytes of notices for %d modules", dir, len(text), len(modules))
	}
	sources := run(t, ".", nil, "go", append([]string{"list", "-m", "-f", "{{.Path}} {{.Dir}}"}, modules...)...)
	sources += "Go " + run(t, ".", nil, "go", "env", "GOROOT")
	for line := range strings.Lines(sources) {
		name, source, _ := strings.Cut(strings.TrimSpace(line), " ")
		if !bytes.Contains(text, []byte("= "+name+": ")) {
			t.Errorf("%s is missing", name)
		}
		for _, pattern := range []string{"LICEN[CS]E*", "COPYING*", "NOTICE*"} {
			files, err := fs.Glob(os.DirFS(source), pattern)
			kit.Must(t, err)
			for _, file := range files {
				if !bytes.Contains(text, fmt.Appendf(nil, "= %s: %s\n\n%s", name, file, read(t, source, file))) {
					t.Errorf("the %s of %s is missing", file, name)
				}
			}
		}
	}
}
