//go:build release

package release

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"
)

// version is the version of the test's release.
const version = "0.0.1"

// TestRelease builds a release twice, and checks all its files.
func TestRelease(t *testing.T) {
	commit := run(t, top(t), nil, "git", "rev-parse", "HEAD") // both builds must use the same commit
	first, second := release(t, commit), release(t, commit)
	t.Run("Names", func(t *testing.T) { requireNames(t, first) })
	t.Run("Reproducible", func(t *testing.T) { requireSame(t, first, second) })
	t.Run("Checksums", func(t *testing.T) { run(t, first, nil, "sha256sum", "--check", "--strict", "SHA256SUMS") })
	t.Run("Archives", func(t *testing.T) { requireArchives(t, first) })
	t.Run("Notices", func(t *testing.T) { requireNoticesInFiles(t, first) })
	t.Run("Images", func(t *testing.T) { requireNoticesInImages(t, filepath.Dir(first)) })
	t.Run("KrewManifest", func(t *testing.T) { requireManifest(t, first) })
	t.Run("KrewInstall", func(t *testing.T) { installWithKrew(t, first) })
	t.Run("Deb", func(t *testing.T) { installWithDpkg(t, first) })
	t.Run("MakeInstall", func(t *testing.T) { installWithMake(t, filepath.Dir(first)) })
	t.Run("OtherProcessor", func(t *testing.T) { restoreFromOtherProcessor(t, first) })
}

// release builds a release of a commit in a new clone, and returns goreleaser's output directory.
func release(t *testing.T, commit string) string {
	t.Helper()
	clone := t.TempDir()
	run(t, clone, nil, "git", "clone", "--quiet", "--no-tags", top(t), ".")
	run(t, clone, nil, "git", "checkout", "--quiet", "--detach", strings.TrimSpace(commit))
	run(t, clone, nil, "git", "tag", "v"+version)
	run(t, clone, nil, "goreleaser", "check")
	run(t, clone, nil, "goreleaser", "release", "--clean", "--skip=announce,docker,publish,sbom,sign")
	return filepath.Join(clone, "dist")
}

// top returns the directory of the repository.
func top(t *testing.T) string {
	t.Helper()
	return strings.TrimSpace(run(t, ".", nil, "git", "rev-parse", "--show-toplevel"))
}

// requireNames checks that a release has exactly the expected files.
func requireNames(t *testing.T, dist string) {
	want := []string{"SHA256SUMS"}
	for _, p := range platforms {
		want = append(want, archive("kubectl-etcd_restore", p), archive("etcdctl-snapshot-x", p))
	}
	for _, arch := range []string{"amd64", "arm64"} {
		for _, name := range []string{"kubectl-etcd-restore", "etcdctl-snapshot-x"} {
			machine := map[string]string{"amd64": "x86_64", "arm64": "aarch64"}[arch]
			want = append(want, deb(name, arch), name+"-"+version+"-1."+machine+".rpm")
		}
	}
	slices.Sort(want)
	if got := published(t, dist); !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// platforms are the platforms with an archive.
var platforms = []platform{{"linux", "amd64"}, {"linux", "arm64"}, {"darwin", "amd64"}, {"darwin", "arm64"}, {"windows", "amd64"}}

type platform struct{ system, arch string }

// program returns the file name of a program on the platform.
func (p platform) program(name string) string {
	if p.system == "windows" {
		return name + ".exe"
	}
	return name
}

func archive(name string, p platform) string {
	form := ".tar.gz"
	if p.system == "windows" {
		form = ".zip"
	}
	return name + "_" + version + "_" + p.system + "_" + p.arch + form
}

func deb(name, arch string) string { return name + "_" + version + "_" + arch + ".deb" }

// published returns the files that are uploaded: those at the top level, except for goreleaser's
// own metadata.
func published(t *testing.T, dist string) (names []string) {
	t.Helper()
	entries, err := os.ReadDir(dist)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if ext := filepath.Ext(e.Name()); !e.IsDir() && ext != ".json" && ext != ".yaml" {
			names = append(names, e.Name())
		}
	}
	return names
}

// requireSame checks that two builds in different directories, one after the other, have identical
// files.
func requireSame(t *testing.T, first, second string) {
	for _, name := range append(published(t, first), "krew/etcd-restore.yaml") {
		if !bytes.Equal(read(t, first, name), read(t, second, name)) {
			t.Errorf("%s differs", name)
		}
	}
}

func read(t *testing.T, elem ...string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(elem...))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// requireVersion checks the output of a program's command "version".
func requireVersion(t *testing.T, output string) {
	t.Helper()
	if !strings.Contains(output, "v"+version+" (") || !strings.Contains(output, runtime.GOARCH) {
		t.Errorf("version prints %q", output)
	}
}

// run runs a program in dir with additional environment variables, and returns its standard output.
func run(t *testing.T, dir string, env []string, name string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 40*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	cmd.WaitDelay = 10 * time.Second
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); err != nil {
		t.Fatalf("%s %s: %v\n%s%s", name, strings.Join(args, " "), err, &stdout, &stderr)
	}
	return stdout.String()
}
