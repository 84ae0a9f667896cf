package nodeprune

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// host is a node with data directories and runs.
type host struct {
	dir  string
	runs []journal.Summary
}

func newHost(t *testing.T) *host {
	h := &host{dir: t.TempDir()}
	kit.Must(t, os.MkdirAll(h.path("runs"), 0o700))
	return h
}

func (h *host) path(elements ...string) string {
	return filepath.Join(append([]string{h.dir}, elements...)...)
}

// data creates a data directory of 1000 bytes.
func (h *host) data(t *testing.T, name string) {
	t.Helper()
	snap := h.path(name, "member", "snap")
	kit.Must(t, os.MkdirAll(snap, 0o700))
	kit.Must(t, os.WriteFile(filepath.Join(snap, "db"), make([]byte, 1000), 0o600))
}

// run adds the n-th run.
func (h *host) run(t *testing.T, n int, mode noderun.Mode, oldData, newData string, outcome journal.Outcome) string {
	t.Helper()
	plan := noderejoin.Plan{
		APIVersion: noderejoin.APIVersion, Kind: noderejoin.Kind, ID: fmt.Sprintf("2026112%dT120000Z-4f2a", n),
		ClusterID: "c1", Endpoints: []string{"https://10.0.0.1:2379"}, PeerURLs: []string{"https://10.0.0.2:2380"},
		Node: noderun.Part{Member: "cp2", Mode: mode, OldData: h.path(oldData), NewData: h.path(newData)},
	}
	text, err := plan.Encode()
	kit.Must(t, err)
	name := fmt.Sprintf("2026112%dT120001Z-aaaaaa", n)
	kit.Must(t, os.MkdirAll(h.path("runs", name, "kept"), 0o700))
	h.runs = append(h.runs, journal.Summary{Name: name, Plan: text, State: journal.State{Begun: time.Now(), Outcome: outcome, Committed: outcome == journal.Complete}})
	return name
}

func (h *host) find(t *testing.T, current string, all bool, names ...string) (removable, stays []string) {
	t.Helper()
	items, err := Find(Request{Folder: h.path("runs"), Runs: h.runs, Current: []string{h.path(current)}, Names: names, All: all})
	kit.Must(t, err)
	for _, i := range items {
		path := strings.TrimPrefix(i.Path, h.dir+"/")
		if i.Keep == "" {
			removable = append(removable, path)
		} else {
			stays = append(stays, path+": "+i.Keep)
		}
	}
	return removable, stays
}

// TestFind checks which directories can be removed, and that needed ones stay with the right reason.
func TestFind(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		make      func(*testing.T, *host) (current string, names []string)
		removable []string
		stays     string
		all       bool
	}{
		"two restores": {make: func(t *testing.T, h *host) (string, []string) {
			h.run(t, 1, noderun.ModeManifest, "etcd", "etcd-1", journal.Complete)
			h.run(t, 2, noderun.ModeManifest, "etcd-1", "etcd-2", journal.Complete)
			return "etcd-2", nil
		}, removable: []string{"etcd"}, stays: "etcd-1: a rollback of the newest restore"},
		"the newest is named": {make: func(t *testing.T, h *host) (string, []string) {
			h.run(t, 1, noderun.ModeManifest, "etcd", "etcd-1", journal.Complete)
			return "etcd-2", []string{h.run(t, 2, noderun.ModeManifest, "etcd-1", "etcd-2", journal.Complete)}
		}, removable: []string{"etcd-1"}},
		"the newest is named by its plan": {make: func(t *testing.T, h *host) (string, []string) {
			h.run(t, 2, noderun.ModeManifest, "etcd-1", "etcd-2", journal.Complete)
			return "etcd-2", []string{"20261122T120000Z-4f2a"}
		}, removable: []string{"etcd-1"}},
		"a run cannot be read": {make: func(t *testing.T, h *host) (string, []string) {
			h.runs = []journal.Summary{{Name: h.run(t, 1, noderun.ModeManifest, "etcd", "etcd-1", journal.Complete), Err: os.ErrPermission}}
			return "etcd-1", nil
		}, stays: "its old data is unknown: permission denied"},
		"swapped": {make: func(t *testing.T, h *host) (string, []string) {
			h.run(t, 1, noderun.ModeSwap, "etcd", "etcd-1", journal.Complete)
			h.run(t, 2, noderun.ModeSwap, "etcd", "etcd-2", journal.Complete)
			return "etcd", nil
		}, removable: []string{"etcd-1"}, stays: "etcd-2: a rollback of the newest restore"},
		"etcd uses it": {make: func(t *testing.T, h *host) (string, []string) { // the manifest was changed back manually
			return "etcd", []string{h.run(t, 1, noderun.ModeManifest, "etcd", "etcd-1", journal.Complete)}
		}, stays: "etcd: etcd uses it"},
		"not finished": {make: func(t *testing.T, h *host) (string, []string) {
			return "etcd", []string{h.run(t, 1, noderun.ModeManifest, "etcd", "etcd-1", "")}
		}},
		"needed by an unfinished run": {make: func(t *testing.T, h *host) (string, []string) {
			first := h.run(t, 1, noderun.ModeManifest, "etcd-1", "etcd", journal.Complete)
			h.run(t, 2, noderun.ModeManifest, "etcd-1", "etcd-2", "")
			return "etcd", []string{first}
		}, stays: "etcd-1: an unfinished restore"},
		"rolled back": {make: func(t *testing.T, h *host) (string, []string) {
			return "etcd", []string{h.run(t, 1, noderun.ModeManifest, "etcd-1", "etcd-2", journal.RolledBack)}
		}},
		"a mount point": {make: func(t *testing.T, h *host) (string, []string) {
			h.data(t, "etcd/restored-1")
			return "etcd/restored-1", []string{h.run(t, 1, noderun.ModeManifest, "etcd", "etcd/restored-1", journal.Complete)}
		}, removable: []string{"etcd/member"}},
		"swapped in a mount point": {make: func(t *testing.T, h *host) (string, []string) {
			h.data(t, "etcd/restored-1")
			return "etcd", []string{h.run(t, 1, noderun.ModeSwap, "etcd", "etcd/restored-1", journal.Complete)}
		}, removable: []string{"etcd/restored-1"}},
		"no data of etcd": {make: func(t *testing.T, h *host) (string, []string) {
			kit.Must(t, os.MkdirAll(h.path("home", "precious"), 0o700))
			return "etcd", []string{h.run(t, 1, noderun.ModeManifest, "home", "etcd", journal.Complete)}
		}, stays: "home: it does not contain etcd data"},
		"a link": {make: func(t *testing.T, h *host) (string, []string) {
			kit.Must(t, os.Symlink(h.path("etcd-1"), h.path("link")))
			return "etcd", []string{h.run(t, 1, noderun.ModeManifest, "link", "etcd", journal.Complete)}
		}, stays: "link: it is not a directory"},
		"a link to etcd's data": {make: func(t *testing.T, h *host) (string, []string) {
			kit.Must(t, os.Symlink(h.path("etcd-1"), h.path("link")))
			return "link", []string{h.run(t, 1, noderun.ModeManifest, "etcd-1", "etcd", journal.Complete)}
		}, stays: "etcd-1: etcd uses it"},
		"runs": {all: true, make: func(t *testing.T, h *host) (string, []string) {
			h.run(t, 1, noderun.ModeManifest, "gone", "etcd", journal.Complete)
			h.run(t, 2, noderun.ModeManifest, "etcd-1", "etcd", journal.RolledBack)
			h.run(t, 3, noderun.ModeManifest, "gone", "etcd", journal.Complete)
			h.run(t, 4, noderun.ModeManifest, "etcd", "etcd-2", "")
			return "etcd", nil
		}, removable: []string{"runs/20261121T120001Z-aaaaaa", "runs/20261122T120001Z-aaaaaa"}, stays: "runs/20261123T120001Z-aaaaaa: it records, runs/20261124T120001Z-aaaaaa: its restore or rejoin is not finished"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHost(t)
			for _, dir := range []string{"etcd", "etcd-1", "etcd-2"} {
				h.data(t, dir)
			}
			current, names := tc.make(t, h)
			removable, stays := h.find(t, current, tc.all, names...)
			if !slices.Equal(removable, tc.removable) {
				t.Errorf("removable: %q, want %q", removable, tc.removable)
			}
			for _, want := range strings.Split(tc.stays, ", ") {
				if !strings.Contains(strings.Join(stays, ", "), want) {
					t.Errorf("staying: %q, want %q", stays, want)
				}
			}
		})
	}
}

// TestKeys finds the private keys of CAs that older versions left in complete and rolled back runs of a rebuild. An
// unfinished run needs them.
func TestKeys(t *testing.T) {
	t.Parallel()
	for outcome, want := range map[journal.Outcome]int{journal.Complete: 1, journal.RolledBack: 1, "": 0} {
		h := newHost(t)
		plan := noderebuild.Plan{APIVersion: noderebuild.APIVersion, Kind: noderebuild.Kind, ID: "20261221T120000Z-4f2a", DataDir: h.path("etcd")}
		text, err := plan.Encode()
		kit.Must(t, err)
		const name = "20261221T120001Z-aaaaaa"
		h.runs = append(h.runs, journal.Summary{Name: name, Plan: text, State: journal.State{Begun: time.Now(), Outcome: outcome, Committed: outcome == journal.Complete}})
		kept := h.path("runs", name, "kept")
		kit.Must(t, os.MkdirAll(kept, 0o700))
		if removable, stays := h.find(t, "etcd", false); len(removable)+len(stays) > 0 {
			t.Errorf("%q: an empty directory was found: %q, %q", outcome, removable, stays)
		}
		kit.Must(t, os.WriteFile(filepath.Join(kept, "ca.key"), make([]byte, 100), 0o600))
		items, err := Find(Request{Folder: h.path("runs"), Runs: h.runs, Current: []string{h.path("etcd")}})
		kit.Must(t, err)
		if len(items) != want {
			t.Fatalf("%q: %+v", outcome, items)
		}
		for _, i := range items {
			if i.Kind != Keys || i.Keep != "" || i.Size != 100 {
				t.Errorf("%q: %+v", outcome, i)
			}
			kit.Must(t, os.Rename(kept, kept+removed)) // as a process that was killed while it removed the directory
			items, err = Find(Request{Folder: h.path("runs"), Runs: h.runs})
			kit.Must(t, err, Remove(items[0]))
			if left, _ := os.ReadDir(h.path("runs", name)); len(left) > 0 {
				t.Errorf("%q: %v is left", outcome, left)
			}
		}
	}
}

// TestRemove removes a directory that no process uses, also if another process was killed while it removed it.
func TestRemove(t *testing.T) {
	t.Parallel()
	h := newHost(t)
	h.data(t, "etcd")
	h.data(t, "etcd-1")
	name := h.run(t, 1, noderun.ModeManifest, "etcd", "etcd-1", journal.Complete)
	find := func() Item {
		items, err := Find(Request{Folder: h.path("runs"), Runs: h.runs, Current: []string{h.path("etcd-1")}, Names: []string{name}})
		kit.Must(t, err)
		if len(items) != 1 || items[0].Size != 1000 {
			t.Fatalf("%+v", items)
		}
		return items[0]
	}
	db, err := os.Open(h.path("etcd", "member", "snap", "db"))
	kit.Must(t, err)
	unlocked := find()
	kit.Must(t, unix.Flock(int(db.Fd()), unix.LOCK_EX))
	if item := find(); item.Keep == "" {
		t.Error("a locked directory can be removed")
	} else if err := Remove(item); !errors.Is(err, ErrInUse) {
		t.Errorf("got %v", err)
	}
	if err := Remove(unlocked); !errors.Is(err, ErrInUse) {
		t.Errorf("got %v", err)
	}
	kit.Must(t, db.Close())
	kit.Must(t, os.Rename(h.path("etcd"), h.path("etcd.removed"))) // as a process that was killed
	kit.Must(t, Remove(find()))
	if isThere(h.path("etcd", "member", "snap")) || isThere(h.path("etcd.removed")) || !isThere(h.path("etcd-1")) {
		t.Error("the wrong directories were removed")
	}
}

// Wherever old data is, the files of other programs in it are listed, and stay (I3).
func TestForeignFiles(t *testing.T) {
	t.Parallel()
	for old, mode := range map[string]noderun.Mode{
		"etcd-1": noderun.ModeSwap, "etcd-old-20261121T120000Z-4f2a": noderun.ModeManifest,
	} {
		h, current := newHost(t), "etcd"
		if mode == noderun.ModeManifest {
			current = "etcd-1"
		}
		h.data(t, old)
		h.data(t, current)
		files := []string{h.path(old, "nightly.db"), h.path(old, "backups/1.db"), h.path(old, "member/snap/db.bak")}
		for _, path := range files {
			kit.Must(t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o600))
		}
		name := h.run(t, 1, mode, "etcd", "etcd-1", journal.Complete)
		h.prune(t, current, []string{name})
		removable, stays := h.find(t, current, false, name)
		if len(removable) > 0 || len(stays) != len(files) || isThere(h.path(old, "member/snap/db")) {
			t.Errorf("%s: removable: %q, staying: %q", mode, removable, stays)
		}
		if lost := slices.DeleteFunc(files, isThere); len(lost) > 0 {
			t.Errorf("%s: deleted: %q", mode, lost)
		}
	}
}
