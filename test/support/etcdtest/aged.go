package etcdtest

import (
	"bytes"
	"context"
	"crypto/sha256"
	_ "embed" // for recipe
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdserver/api/snap"
	"go.etcd.io/etcd/server/v3/storage/datadir"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
)

// The history with which a cluster starts, unless it is [Config.Fresh].
const (
	AgedRevision  = 100 // the current revision, which has deleted all keys
	AgedCompacted = 95  // the revision of the last compaction
)

// purgedEntries is the number of entries in the purged segment. The raft snapshot and the compaction come later.
const purgedEntries = 80

// recipe is this file. Its hash is part of the names in the cache, so that a change takes effect.
//
//go:embed aged.go
var recipe string

// aged is the data of a single member that has run for a while.
type aged struct {
	Version  Version
	DB       []byte // without the 16 MB of zeros that etcd has allocated at its end
	DBSize   int64  // with these zeros, in bytes
	Snapshot *raftpb.Snapshot
	Entries  []*raftpb.Entry // all after the purged segment; they are applied, and have the term of Snapshot
}

// loadAged returns the data for a version from the cache. If it is missing, one process creates it, and others wait.
func loadAged(t T, v Version, binary string) *aged {
	t.Helper()
	cache, err := CacheDir()
	must(t, err)
	info, err := os.Stat(binary)
	must(t, err)
	sum := sha256.Sum256(fmt.Append(nil, recipe, binary, info.Size(), os.Getpagesize()))
	path := filepath.Join(cache, "aged", fmt.Sprintf("%s-%x.json", v, sum[:8]))
	if !exists(path) {
		cacheAged(t, v, path)
	}
	text, err := os.ReadFile(path)
	must(t, err)
	a := new(aged)
	if err := json.Unmarshal(text, a); err != nil {
		t.Fatalf("%s is damaged, delete it: %v", path, err)
	}
	return a
}

// cacheAged writes a file of the cache, which is complete as soon as it exists.
func cacheAged(t T, v Version, path string) {
	t.Helper()
	unlock, err := lock(path + ".lock")
	must(t, err)
	defer func() { _ = unlock() }()
	if exists(path) { // another process wrote it while this one waited
		return
	}
	c := New(t, Config{Version: v, Args: []string{"--snapshot-count=90"}, Fresh: "it is aged here"})
	c.Start(t)
	ctx, cancel := context.WithTimeout(t.Context(), readyTimeout)
	defer cancel()
	for !c.Members[0].storedVersion(ctx) {
		must(t, ctx.Err())
		time.Sleep(10 * time.Millisecond)
	}
	must(t, writeHistory(ctx, c.Client(t)))
	c.Stop(t)
	text, err := json.Marshal(readAged(t, v, c.Members[0].DataDir))
	must(t, err)
	must(t, os.WriteFile(path+".part", text, 0o644))
	must(t, os.Rename(path+".part", path))
}

// storedVersion reports whether the cluster and the database have the version of the server. etcd serves before that.
func (m *Member) storedVersion(ctx context.Context) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, m.ClientURL+"/version", nil)
	if err != nil {
		return false
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false
	}
	defer response.Body.Close()
	var v struct{ EtcdServer, EtcdCluster, Storage string } // Storage is empty before etcd 3.6
	return json.NewDecoder(response.Body).Decode(&v) == nil &&
		strings.HasPrefix(v.EtcdServer, strings.TrimSuffix(v.EtcdCluster, "0")) &&
		(v.Storage == "" || v.Storage == v.EtcdCluster)
}

// writeHistory writes the revisions up to AgedRevision, and compacts. Some keys are only written at the beginning. The
// compaction keeps their values, so every hash of the keys depends on records that are not in the log.
func writeHistory(ctx context.Context, client *clientv3.Client) error {
	const prefix = "aged/"
	for revision := 2; revision < AgedRevision; revision++ {
		value := fmt.Sprintf("%016d", revision)
		if revision < 70 { // these become the free pages
			value = strings.Repeat(value, os.Getpagesize()/64)
		}
		if _, err := client.Put(ctx, fmt.Sprint(prefix, min(revision, 5)), value); err != nil {
			return err
		}
	}
	if _, err := client.Compact(ctx, AgedCompacted, clientv3.WithCompactPhysical()); err != nil {
		return err
	}
	_, err := client.Delete(ctx, prefix, clientv3.WithPrefix())
	return err
}

// readAged reads the data directory of a stopped member.
func readAged(t T, v Version, dir string) *aged {
	t.Helper()
	db, err := os.ReadFile(datadir.ToBackendFileName(dir))
	must(t, err)
	snapshot, err := snap.New(zap.NewNop(), datadir.ToSnapDir(dir)).Load()
	must(t, err)
	log, err := wal.OpenForRead(zap.NewNop(), datadir.ToWALDir(dir), &walpb.Snapshot{})
	must(t, err)
	_, _, entries, err := log.ReadAll() // it closes the files
	must(t, err)
	return &aged{
		Version: v, DB: bytes.TrimRight(db, "\x00"), DBSize: int64(len(db)),
		Snapshot: snapshot, Entries: entries[purgedEntries:],
	}
}

func must(t T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatalf("%v", err)
	}
}
