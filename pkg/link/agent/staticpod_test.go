package agent_test

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

const manifest = `{"apiVersion":"v1","kind":"Pod","metadata":{"namespace":"kube-system","name":"etcd-restore-a-1",
"labels":{"app.kubernetes.io/name":"etcd-restore","app.kubernetes.io/instance":"a"}},"spec":{"containers":[{"name":"etcd-restore","image":"i"}]}}`

func place(t *testing.T) agent.PodDirs {
	t.Helper()
	dir := t.TempDir()
	p := agent.PodDirs{Manifests: filepath.Join(dir, "manifests"), Logs: filepath.Join(dir, "state", "log")}
	kit.Must(t, os.Mkdir(p.Manifests, 0o700))
	return p
}

// If the kubelet does not start the job, Leave removes the manifest.
func TestManifestRemoved(t *testing.T) {
	t.Parallel()
	p := place(t)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if err := p.Leave(ctx, "a", []byte(manifest)); !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
	empty(t, p)
}

// A manifest that existed before Leave stays: its run continues when the kubelet starts it.
func TestManifestKept(t *testing.T) {
	t.Parallel()
	p := place(t)
	file := filepath.Join(p.Manifests, "etcd-restore-a.yaml")
	kit.Must(t, os.WriteFile(file, []byte(manifest), 0o600))
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if err := p.Leave(ctx, "a", []byte(manifest)); !errors.Is(err, context.DeadlineExceeded) {
		t.Error(err)
	}
	kit.Must(t, os.Remove(file))
}

// Leave returns no error if the job has already ended and removed its manifest.
func TestEndsImmediately(t *testing.T) {
	t.Parallel()
	p := place(t)
	left := make(chan error, 1)
	go func() { left <- p.Leave(t.Context(), "a", []byte(manifest)) }()
	file := filepath.Join(p.Manifests, "etcd-restore-a.yaml")
	for text := []byte(nil); len(text) == 0; text, _ = os.ReadFile(file) {
		if t.Context().Err() != nil {
			t.Fatal("the manifest was not added")
		}
	}
	kit.Must(t, os.Remove(file))
	kit.Must(t, <-left)
	empty(t, p)
}

func TestLeaveRefuses(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ job, text string }{
		"no name":         {"", manifest},
		"a path":          {"../a", manifest},
		"another job's":   {"b", manifest},
		"not a manifest":  {"a", "hello"},
		"another program": {"a", `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"x"},"spec":{"containers":[{"name":"c","image":"i"}]}}`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := place(t)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := p.Leave(ctx, tc.job, []byte(tc.text)); !errors.Is(err, agent.ErrManifest) {
				t.Error(err)
			}
			empty(t, p)
		})
	}
}

// Sweep removes only manifests of jobs, not other files with similar names.
func TestSweep(t *testing.T) {
	t.Parallel()
	p := place(t)
	for _, name := range []string{"etcd-restore-a.yaml", "etcd.yaml", "etcd-restore-B.yaml", "etcd-restore-.yaml", "etcd-restore-c.bak"} {
		kit.Must(t, os.WriteFile(filepath.Join(p.Manifests, name), []byte(manifest), 0o600))
	}
	kit.Must(t, os.WriteFile(filepath.Join(filepath.Dir(p.Manifests), ".etcd-restore-a.coming"), nil, 0o600))
	swept, err := p.Sweep()
	kit.Must(t, err)
	if diff := cmp.Diff([]string{"a"}, swept); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]string{"etcd-restore-.yaml", "etcd-restore-B.yaml", "etcd-restore-c.bak", "etcd.yaml"}, names(t, p.Manifests)); diff != "" {
		t.Error(diff)
	}
	if diff := cmp.Diff([]string{"manifests", "state"}, names(t, filepath.Dir(p.Manifests))); diff != "" {
		t.Error(diff)
	}
}

func TestInstallProgram(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	program := filepath.Join(dir, "arrived")
	kit.Must(t, os.WriteFile(program, []byte("program"), 0o700))
	h := sha256.Sum256([]byte("program"))
	sum := hex.EncodeToString(h[:])
	at := filepath.Join(dir, "state", "bin", sum, "program")
	kit.Must(t, os.Mkdir(filepath.Join(dir, "state"), 0o700))
	kit.Must(t, agent.InstallProgram(program, at, sum))
	kit.Must(t, agent.InstallProgram(at, at, sum)) // already installed
	kit.Must(t, os.WriteFile(at, []byte("damaged"), 0o700))
	if err := agent.InstallProgram(at, at, sum); !errors.Is(err, transport.ErrDigest) {
		t.Errorf("a damaged program: %v", err)
	}
	kit.Must(t, agent.InstallProgram(program, at, sum))
	if text, err := os.ReadFile(at); err != nil || string(text) != "program" {
		t.Errorf("%q, %v", text, err)
	}
	if err := agent.InstallProgram(program, filepath.Join(dir, "state", "bin", "other", "program"), "other"); !errors.Is(err, transport.ErrDigest) {
		t.Errorf("a program with another SHA-256: %v", err)
	}
	if left := names(t, filepath.Join(dir, "state", "bin", "other")); len(left) != 0 {
		t.Errorf("left: %v", left)
	}
}

func empty(t *testing.T, p agent.PodDirs) {
	t.Helper()
	if left := names(t, p.Manifests); len(left) != 0 {
		t.Errorf("files are left in the kubelet's directory: %v", left)
	}
}

func names(t *testing.T, dir string) (all []string) {
	t.Helper()
	entries, err := os.ReadDir(dir)
	kit.Must(t, err)
	for _, e := range entries {
		all = append(all, e.Name())
	}
	return all
}

// A host without a kubelet has no directory for manifests, and so no jobs.
func TestSweepWithoutKubelet(t *testing.T) {
	t.Parallel()
	p := place(t)
	kit.Must(t, os.Remove(p.Manifests))
	if swept, err := p.Sweep(); len(swept) > 0 || err != nil {
		t.Errorf("%v, %v", swept, err)
	}
}
