package noderun

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

const id = "20261126T120000Z-4f2a"

// NewPart chooses the new directories and the edits for all kinds of manifests. Paths are relative to the
// node's root directory.
func TestPlace(t *testing.T) {
	t.Parallel()
	kubeadm := Part{OldData: "/var/lib/etcd", NewData: "/var/lib/etcd-restored-" + id}
	type edits []staticpod.Edit
	whole := edits{{Volume: "etcd-data", From: "/var/lib/etcd", To: "/var/lib/etcd-restored-" + id}}
	fast := Part{
		OldData: "/var/lib/etcd", NewData: "/var/lib/etcd-restored-" + id,
		OldWAL: "/mnt/fast/etcd-wal/wal", NewWAL: "/mnt/fast/etcd-wal-restored-" + id + "/wal",
	}
	for name, tc := range map[string]struct {
		manifest string
		mode     Mode
		want     Part
		edits    edits
	}{
		"kubeadm 1.21":           {"kubeadm-1.21.yaml", ModeManifest, kubeadm, whole},
		"kubeadm 1.37":           {"kubeadm-1.37.yaml", ModeManifest, kubeadm, whole},
		"kubeadm, CRLF":          {"kubeadm-1.35-crlf.yaml", ModeManifest, kubeadm, whole},
		"JSON":                   {"kubeadm.json", ModeManifest, kubeadm, whole},
		"kubeadm, swapped":       {"kubeadm-1.37.yaml", ModeSwap, kubeadm, nil},
		"separate log directory": {"patched.yaml", ModeManifest, fast, nil},
		"separate log directory, swapped": {"patched.yaml", ModeSwap, Part{
			OldData: fast.OldData, NewData: fast.NewData, OldWAL: fast.OldWAL, NewWAL: fast.OldWAL + "-restored-" + id,
		}, nil},
		"both below one volume": {"by-hand.yaml", ModeManifest, Part{
			OldData: "/srv/etcd/data", NewData: "/srv/etcd-restored-" + id + "/data",
			OldWAL: "/srv/etcd/wal", NewWAL: "/srv/etcd-restored-" + id + "/wal",
		}, edits{{Volume: "data", From: "/srv/etcd", To: "/srv/etcd-restored-" + id}}},
		"both below one volume, swapped": {"by-hand.yaml", ModeSwap, Part{
			OldData: "/srv/etcd/data", NewData: "/srv/etcd/data-restored-" + id,
			OldWAL: "/srv/etcd/wal", NewWAL: "/srv/etcd/wal-restored-" + id,
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, tc.manifest)
			got, err := NewPart(t.Context(), w.facts, tc.mode, id, Configured{})
			kit.Must(t, err)
			below := func(path string) string { return strings.TrimPrefix(path, w.dir) }
			placed := Part{OldData: below(got.OldData), NewData: below(got.NewData), OldWAL: below(got.OldWAL), NewWAL: below(got.NewWAL)}
			if diff := cmp.Diff(tc.want, placed); diff != "" {
				t.Error(diff)
			}
			if tc.edits != nil {
				var changed edits
				for _, e := range got.Edits {
					changed = append(changed, staticpod.Edit{Volume: e.Volume, From: below(e.From), To: below(e.To)})
				}
				if diff := cmp.Diff(tc.edits, changed); diff != "" {
					t.Error(diff)
				}
			}
			if tc.mode == ModeSwap && got.Edits != nil {
				t.Errorf("edits: %+v", got.Edits)
			}
			if got.Member != "cp1" || below(got.Folder) != "/etc/kubernetes/manifests" || below(got.Parked) != "/etc/kubernetes/etcd-restore/"+id {
				t.Errorf("got %+v", got)
			}
			var components []string
			for _, p := range got.Pods() {
				components = append(components, p.Component)
				if in, err := os.Stat(filepath.Join(got.Folder, p.File)); err != nil || !in.Mode().IsRegular() || p.Namespace != "kube-system" || p.Name != p.Component {
					t.Errorf("pod %+v: %v", p, err)
				}
			}
			if diff := cmp.Diff([]string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "etcd"}, components); diff != "" {
				t.Error(diff)
			}
			if clients := got.Clients(); len(clients) != 3 || clients[0].Component != "kube-apiserver" {
				t.Errorf("clients %+v", clients)
			}
		})
	}
}

// If the data directory is a mount point, the new directory is inside it.
func TestPlaceInMountPoint(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml", "path: /var/lib/etcd\n", "path: /dev/shm\n")
	for _, mode := range []Mode{ModeManifest, ModeSwap} {
		p, err := NewPart(t.Context(), w.facts, mode, id, Configured{})
		kit.Must(t, err)
		if p.OldData != "/dev/shm" || p.NewData != "/dev/shm/restored-"+id || mode == ModeManifest && p.Edits[0].To != p.NewData {
			t.Errorf("%s: got %+v", mode, p)
		}
	}
}

// If the log directory is a mount point, it cannot exchange its name. The hint suggests the other mode.
func TestPlaceLogInMountPoint(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "patched.yaml", "value: /var/lib/etcd-wal/wal\n", "value: /var/lib/etcd-wal\n", "path: /mnt/fast/etcd-wal\n", "path: /dev/shm\n")
	_, err := NewPart(t.Context(), w.facts, ModeSwap, id, Configured{})
	_, mode, _ := strings.Cut(hint.Of(err), "--data-dir-mode=")
	if !errors.Is(err, ErrSwap) || mode == "" {
		t.Fatalf("got %v", err)
	}
	if _, err = NewPart(t.Context(), w.facts, Mode(mode), id, Configured{}); err != nil {
		t.Error(err)
	}
}

// If an upgrade of kubeadm would reset etcd to the old directory, the mode is swap, and the plan contains
// the reason.
func TestChooseMode(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		manifest, noted string
		change          []string
		why             string // prefix of the reason for mode swap; "": mode manifest
	}{
		"kubeadm's own":                  {"kubeadm-1.37.yaml", "/var/lib/etcd", nil, ""},
		"no directory in kubeadm-config": {"kubeadm-1.37.yaml", "", nil, ""},
		"restored since the snapshot":    {"kubeadm-1.37.yaml", "/var/lib/etcd", []string{"path: /var/lib/etcd\n", "path: /var/lib/etcd-restored-x\n"}, ""},
		"a patch of the volume":          {"kubeadm-1.37.yaml", "/var/lib/etcd", []string{"path: /var/lib/etcd\n", "path: /mnt/etcd\n"}, "only a kubeadm patch keeps --data-dir="},
		"a patch of volume and flags":    {"kubeadm-1.37.yaml", "/srv/etcd", nil, "kubeadm-config has "},
		"extraArgs, both in a volume":    {"by-hand.yaml", "/srv/etcd", nil, "kubeadm would not change --wal-dir="},
		"a patch for the log":            {"patched.yaml", "/var/lib/etcd", nil, "kubeadm would not change --wal-dir="},
		"a volume for more than data":    {"kubeadm-1.37.yaml", "/var/lib/etcd", []string{"- mountPath: /etc/kubernetes/pki/etcd\n      name: etcd-certs\n", "- mountPath: /etc/kubernetes/pki/etcd\n      name: etcd-data\n"}, "the volume of etcd's data is also used by "},
		"extraArgs for the data":         {"kubeadm-1.37.yaml", "/var/lib/etcd", []string{"--data-dir=/var/lib/etcd", "--data-dir=/var/lib/etcd/data"}, "kubeadm would not change --data-dir="},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, tc.manifest, tc.change...)
			noted := tc.noted
			if noted != "" {
				noted = filepath.Join(w.dir, noted)
			}
			p, err := NewPart(t.Context(), w.facts, "", id, Configured{DataDir: noted})
			kit.Must(t, err)
			want := ModeManifest
			if tc.why != "" {
				want = ModeSwap
			}
			if p.Mode != want || !strings.HasPrefix(p.Why, tc.why) || tc.why == "" && p.Why != "" {
				t.Errorf("mode %s, since %q", p.Mode, p.Why)
			}
		})
	}
}

// If a volume also contains other data, only the mode swap leaves that data in place.
func TestPlaceShared(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml", "- mountPath: /etc/kubernetes/pki/etcd\n      name: etcd-certs\n", "- mountPath: /etc/kubernetes/pki/etcd\n      name: etcd-data\n")
	if _, err := NewPart(t.Context(), w.facts, ModeManifest, id, Configured{}); !errors.Is(err, staticpod.ErrShared) {
		t.Errorf("got %v", err)
	} else if !strings.Contains(hint.Of(err), "swap") {
		t.Errorf("no hint of a swap: %v", err)
	}
	if _, err := NewPart(t.Context(), w.facts, ModeSwap, id, Configured{}); err != nil {
		t.Error(err)
	}
}

// NewPart fails if the manifest of a component is missing.
func TestNewPartRefuses(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml")
	kit.Must(t, os.Remove(filepath.Join(w.facts.Manifests.Path, "kube-controller-manager.yaml")))
	folder, err := staticpod.Read(w.facts.Manifests.Path)
	kit.Must(t, err)
	w.facts.Manifests.Folder = folder
	if _, err := NewPart(t.Context(), w.facts, ModeManifest, id, Configured{}); err == nil || !strings.Contains(err.Error(), "kube-controller-manager") {
		t.Errorf("got %v", err)
	}
}

// Files of other programs keep the path. If the user chooses a new one, the plan names those that move.
func TestForeignFiles(t *testing.T) {
	t.Parallel()
	for file, named := range map[string]string{
		"nightly.db": "nightly.db", "backups/1.db": "backups", "member/snap/copy.db": "member/snap/copy.db",
		"member/snap/db": "", "lost+found/#12": "", "old-" + id + "/member/snap/db": "", "files-" + id + "/1.db": "",
	} {
		w := newWorld(t, "kubeadm-1.37.yaml")
		part := func(mode Mode) *Part {
			p, err := NewPart(t.Context(), w.facts, mode, id, Configured{})
			kit.Must(t, err)
			return &p
		}
		before := part("")
		path := filepath.Join(before.OldData, file)
		kit.Must(t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600))
		if p := part(""); (p.Mode == ModeSwap) != (named != "") || !strings.Contains(p.Why, named) {
			t.Errorf("%s: mode %s, because %q", file, p.Mode, p.Why)
		}
		chosen := part(ModeManifest)
		var names []string
		for _, m := range chosen.Foreign {
			names = append(names, m.Names...)
		}
		if changed := before.Differences(chosen); strings.Join(names, " ") != named || len(changed) != len(names) {
			t.Errorf("%s: the plan names %q, and an older one differs by %q", file, names, changed)
		}
	}
}

// A run stops and awaits a container by its name.
func TestRenamedContainer(t *testing.T) {
	t.Parallel()
	w := newWorld(t, "kubeadm-1.37.yaml")
	w.facts.Etcd.File.Manifest.Pod.Containers[0].Name = "store"
	p, err := NewPart(t.Context(), w.facts, "", id, Configured{})
	kit.Must(t, err)
	if etcd, server := p.Pod("etcd").Container, p.Pod("kube-apiserver").Container; etcd != "store" || server != "" {
		t.Errorf("the containers are %q and %q", etcd, server)
	}
}
