package staticpod_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"golang.org/x/sys/unix"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// folder creates a directory of manifests like that of a control-plane node.
func folder(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	write(t, dir, "etcd.yaml", string(load(t, "kubeadm-1.37.yaml").Bytes()))
	for _, name := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler"} {
		write(t, dir, name+".yaml", "apiVersion: v1\nkind: Pod\nmetadata:\n  name: "+name+"\n  namespace: kube-system\nspec:\n  containers: [{name: x, command: ["+name+"]}]\n")
	}
	write(t, dir, ".etcd.yaml.swp", "an editor's swap file")
	return dir
}

func write(t *testing.T, dir, name, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, dir string) *staticpod.Folder {
	t.Helper()
	f, err := staticpod.Read(dir)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func TestFolder(t *testing.T) {
	t.Parallel()
	f := read(t, folder(t))
	if findings := f.Findings(); len(findings) != 0 {
		t.Errorf("findings in a clean folder: %+v", findings)
	}
	for _, name := range []string{"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"} {
		if file, err := f.Component(name); err != nil || file.Name != name+".yaml" {
			t.Errorf("%s is %q, %v", name, file.Name, err)
		}
	}
}

func TestFindings(t *testing.T) {
	t.Parallel()
	dir := folder(t)
	write(t, dir, "etcd.yaml.bak", string(load(t, "kubeadm-1.35.yaml").Bytes()))
	write(t, dir, "etcd.yaml.orig", string(load(t, "kubeadm-1.37.yaml").Bytes()))
	write(t, dir, "README", "nothing here")
	write(t, dir, "proxy.yaml", "apiVersion: v1\nkind: Pod\nmetadata:\n  name: a\n name: b\n")
	write(t, dir, "proxy.manifest", "apiVersion: v1\nkind: Pod\nmetadata: {name: proxy}\n")
	write(t, dir, "other.yml", "apiVersion: v1\nkind: Pod\nmetadata: {name: other}\n")
	for _, err := range []error{
		os.Mkdir(filepath.Join(dir, "backup"), 0o700),
		os.Symlink("other.yml", filepath.Join(dir, "link.yaml")),
		os.Symlink("nowhere", filepath.Join(dir, "dangling.yaml")),
		unix.Mkfifo(filepath.Join(dir, "pipe.yaml"), 0o600),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	f := read(t, dir)
	var got []string
	for _, finding := range f.Findings() {
		line := finding.File + ": " + string(finding.Problem)
		if finding.Idle {
			line += ", idle"
		}
		got = append(got, line)
	}
	want := []string{
		"README: malformed, idle", "backup: directory, idle", "dangling.yaml: link", "dangling.yaml: unreadable",
		"etcd.yaml.bak: duplicate", "etcd.yaml.orig: duplicate, idle", "link.yaml: link", "link.yaml: duplicate, idle", "pipe.yaml: special, idle", "proxy.yaml: malformed",
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("-want +got\n%s", diff)
	}
	_, err := f.Component("etcd")
	if !errors.Is(err, staticpod.ErrSeveral) || !strings.Contains(hint.Of(err), "move") {
		t.Errorf("two files run etcd: %v", err)
	}
}

// If there are two etcds, Component returns the one that the API server uses for everything but events, regardless
// of names. It returns no etcd that the API server uses only for events.
func TestSecondEtcd(t *testing.T) {
	t.Parallel()
	const main, events = "https://127.0.0.1:2379", "http://127.0.0.1:2479"
	server := func(flags string) string {
		return "apiVersion: v1\nkind: Pod\nmetadata: {name: kube-apiserver, namespace: kube-system}\nspec:\n  containers: [{name: x, command: [kube-apiserver, " + flags + "]}]\n"
	}
	etcd := func(label, command string) string {
		return "apiVersion: v1\nkind: Pod\nmetadata: {name: " + label + ", namespace: kube-system, labels: {component: " + label + "}}\nspec:\n  containers: [{name: etcd, command: [etcd, " + command + "]}]\n"
	}
	const overrides = ", --etcd-servers-overrides=/events#" + events
	for name, tc := range map[string]struct {
		files map[string]string // in addition to the API server's
		flags string
		want  string
	}{
		"for events":              {map[string]string{"a": etcd("etcd-events", "--listen-client-urls="+events), "b": etcd("etcd", "--listen-client-urls="+main)}, "--etcd-servers=" + main + overrides, "b"},
		"with the same label":     {map[string]string{"a": etcd("etcd", "--listen-client-urls="+events), "b": etcd("etcd", "--listen-client-urls="+main)}, "--etcd-servers=" + main + overrides, "b"},
		"without kubeadm's label": {map[string]string{"a": etcd("main", "--advertise-client-urls="+main), "b": etcd("etcd", "--listen-client-urls="+events)}, "--etcd-servers=" + main + overrides, "a"},
		"behind a proxy":          {map[string]string{"a": etcd("etcd-events", "--listen-client-urls="+events), "b": etcd("etcd", "--listen-client-urls="+main)}, "--etcd-servers=http://127.0.0.1:1", "b"},
		"flags in a file":         {map[string]string{"a": etcd("etcd-events", "--listen-client-urls="+events), "b": etcd("main", "--config-file=/x")}, "--etcd-servers=" + main, "b"},
		"the API server is out":   {map[string]string{"a": etcd("etcd-events", "--listen-client-urls="+events), "b": etcd("etcd", "--listen-client-urls="+main)}, "", "b"},
		"only that for events":    {map[string]string{"a": etcd("etcd-events", "--listen-client-urls="+events)}, "--etcd-servers=https://etcd.example.com:2379" + overrides, ""},
		"that for events has kubeadm's label, and is alone": {map[string]string{"a": etcd("etcd", "--listen-client-urls="+events)}, "--etcd-servers=" + main + overrides, ""},
		"no API server, and the same label":                 {map[string]string{"a": strings.Replace(etcd("etcd", "--listen-client-urls="+events), "name: etcd,", "name: etcd-events,", 1), "b": etcd("etcd", "--listen-client-urls="+main)}, "", "b"},
		"no API server, and the same port":                  {map[string]string{"a": strings.Replace(etcd("etcd", "--listen-client-urls="+main), "name: etcd,", "name: etcd-old,", 1), "b": etcd("etcd", "--listen-client-urls="+main)}, "", ""},
		"nothing tells":                                     {map[string]string{"a": etcd("x", "--listen-client-urls="+events), "b": etcd("z", "--listen-client-urls="+main)}, "", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := t.TempDir()
			for file, text := range tc.files {
				write(t, dir, file, text)
			}
			if tc.flags != "" {
				write(t, dir, "kube-apiserver.yaml", server(tc.flags))
			}
			f := read(t, dir)
			file, err := f.Component("etcd")
			if file.Name != tc.want || (err != nil) != (tc.want == "") {
				t.Errorf("it is %q, %v", file.Name, err)
			}
			if name == "for events" && (!f.Has(file, "etcd-cp1") || f.Has(file, "etcd-events-cp1")) {
				t.Error("the pods are mixed up")
			}
		})
	}
}

// A manifest with a mistake is reported as such, with the line and the advice to correct it, not as missing.
func TestMistake(t *testing.T) {
	t.Parallel()
	dir := folder(t)
	write(t, dir, "etcd.yaml", strings.Replace(string(load(t, "kubeadm-1.37.yaml").Bytes()), "  containers:", " containers:", 1))
	_, err := read(t, dir).Component("etcd")
	if !errors.Is(err, staticpod.ErrManifest) || errors.Is(err, staticpod.ErrNoEtcd) || !strings.Contains(err.Error(), "etcd.yaml") || !strings.Contains(err.Error(), "line ") || !strings.HasPrefix(hint.Of(err), "correct it") {
		t.Errorf("%v, hint: %s", err, hint.Of(err))
	}
}

func TestMissing(t *testing.T) {
	t.Parallel()
	empty := t.TempDir()
	if _, err := read(t, empty).Component("etcd"); !errors.Is(err, staticpod.ErrNoEtcd) {
		t.Errorf("got %v, want ErrNoEtcd", err)
	}
	if _, err := read(t, empty).Component("kube-apiserver"); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want ErrNotExist", err)
	}
	if _, err := staticpod.Read(filepath.Join(empty, "nothing")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("got %v, want ErrNotExist", err)
	}
}
