package salvage

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
)

// TestWritesAfterSwap starts etcd on a replaced database, and lets a client continue on it.
func TestWritesAfterSwap(t *testing.T) {
	t.Parallel()
	need.Long(t)
	for _, c := range []struct {
		begin, db string
		compact   bool
	}{
		{"empty", "own", true},
		{"empty", "backup", false},
		{"empty", "backup", true},
		{"empty", "foreign", true},
		{"etcdutl", "own", false},
		{"etcdutl", "backup", false},
		{"etcdutl", "before", false},
	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			t.Parallel()
			l := liveForSwap(t, etcdtest.V37, c.begin, false)
			dir := cloneDir(t, l.dir)
			if db := map[string][]byte{"backup": l.backup, "foreign": l.foreign, "before": l.before}[c.db]; db != nil {
				overwrite(t, datadir.DBPath(dir), l.restored(t, "etcdutl", db))
			}
			l.c.Members[0].DataDir = dir
			l.continueOn(t, c.compact)

			cfg := Config{Sources: sources(dir)}
			if c.db == "own" {
				if r, path := salvaged(t, cfg); !r.Complete || !maps.Equal(keys(t, path), l.want) {
					t.Errorf("%+v", r)
				}
				return
			}

			r, err := fails(t, cfg, snapshot.ErrCorrupt)
			if r.Complete || !slices.Contains(r.Needs, NeedDataLoss) || strings.Contains(hint.Of(err), "use only the WAL") != (c.begin == "empty") {
				t.Errorf("%v, %s: %+v", err, hint.Of(err), r)
			}
			cfg.AllowDataLoss = true
			if r, path := salvaged(t, cfg); r.Loss == nil || keys(t, path)["later"] != "updated" {
				t.Errorf("with consent: %+v", r)
			}
		})
	}
}

// continueOn starts the member again, and creates and updates a key.
func (l *swapLife) continueOn(t *testing.T, compact bool) {
	t.Helper()
	a := &application{t: t}
	restart(t, l.c, a, "--unsafe-no-fsync")
	created, err := a.client.Put(t.Context(), "later", "created")
	kit.Must(t, err)
	send(t, a.client, swap([]byte("later"), created.Header.Revision, putOp(set("later", "updated").Put)))
	l.want["later"] = "updated"
	if compact {
		_, err := a.client.Compact(t.Context(), created.Header.Revision, clientv3.WithCompactPhysical())
		kit.Must(t, err)
	}
	a.save()
	l.c.Kill(t)
}

// TestNeedlessBase gives bases that the WAL does not reach, for directories that need none.
func TestNeedlessBase(t *testing.T) {
	t.Parallel()
	var all requests
	for _, name := range names(40) {
		all = append(all, set(name, name))
	}
	old := three(1)
	old.keys = names(3)
	base := datadir.DBPath(old.make(t))

	t.Run("older than the WAL", func(t *testing.T) {
		damaged := aged(t, 1, having(all, all[30:]))
		overwrite(t, datadir.DBPath(damaged), nil)
		for _, first := range []string{aged(t, 1, having(all, all[30:])), damaged} {
			r, _ := salvaged(t, Config{Sources: sources(first, aged(t, 2, having(all, all[30:]))), Base: base})
			if !r.Complete || r.Keys != 40 || !strings.Contains(fmt.Sprint(r.Notes), "not replayed on the base") {
				t.Errorf("%+v", r)
			}
		}
	})

	newer := datadir.DBPath(alone(20, 20).make(t))
	t.Run("newer than the WAL", func(t *testing.T) {
		r, _ := salvaged(t, Config{Sources: sources(alone(5, 9).make(t)), Base: newer})
		if r.Complete || r.Keys != 8 || !strings.Contains(fmt.Sprint(r.Notes), "restore it instead") {
			t.Errorf("%+v", r)
		}
	})

	t.Run("newer than the end of a damaged WAL", func(t *testing.T) {
		dir := alone(5, 20).make(t)
		path, log := segment(t, dir, 0)
		log[strings.Index(string(log), "k12")] ^= 1
		overwrite(t, path, log)
		cfg := Config{Sources: sources(dir), AllowPartial: true, Tail: TailInclude}
		without, _ := salvaged(t, cfg)
		cfg.Base = datadir.DBPath(alone(15, 15).make(t))
		if r, _ := salvaged(t, cfg); r.Revision < without.Revision {
			t.Errorf("%+v", r)
		}
	})

	t.Run("of another history", func(t *testing.T) {
		other := alone(1, 1)
		other.applied, other.term, other.keys = 4, 1, names(3)
		dir := alone(5, 9).make(t)
		_, err := fails(t, Config{Sources: sources(dir), Base: datadir.DBPath(other.make(t))}, ErrConflict)
		if advice := hint.Of(err); !strings.Contains(advice, "salvage "+dir) || strings.Contains(advice, "--base") {
			t.Errorf("%v: %s", err, advice)
		}
	})

	t.Run("missing", func(t *testing.T) {
		cfg := Config{Sources: sources(alone(5, 9).make(t)), Base: filepath.Join(t.TempDir(), "none")}
		if _, err := fails(t, cfg, os.ErrNotExist); !strings.Contains(hint.Of(err), "omit --base") {
			t.Errorf("%v: %s", err, hint.Of(err))
		}
	})
}
