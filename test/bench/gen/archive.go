package main

import (
	"bytes"
	"context"
	"os"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// archived creates an archive with a snapshot and later changes. The key is next to the directory, in dir.key.
func archived(file, dir string, later history) error {
	ctx := context.Background()
	key, err := archive.NewKey()
	if err != nil {
		return err
	}
	if err := os.WriteFile(dir+".key", []byte(key.ReadingText()), 0o600); err != nil {
		return err
	}
	place, err := bucket.Open(ctx, dir, bucket.S3Options{})
	if err != nil {
		return err
	}
	a := &archive.Archive{Bucket: place, Key: key}
	base, err := putBase(ctx, a, file)
	if err != nil {
		return err
	}
	recorder, err := archive.NewRecorder(key, base.Line, "bench")
	if err != nil {
		return err
	}
	at, now := base.At, base.Taken
	for range later.segments {
		if err := recorder.Begin(at, now); err != nil {
			return err
		}
		for range later.each {
			value, err := proto.Marshal(later.next(at.Revision + 1))
			if err != nil {
				return err
			}
			if at, err = recorder.Add([]archive.Record{{Value: value}}, now); err != nil {
				return err
			}
		}
		now = now.Add(time.Second)
		name, object, err := recorder.Finish(now, func(int64) int64 { return 0 })
		if err != nil {
			return err
		}
		if err := place.Put(ctx, base.Line+"/"+base.Name+"/"+name, bytes.NewReader(object), int64(len(object))); err != nil {
			return err
		}
	}
	return nil
}

func putBase(ctx context.Context, a *archive.Archive, file string) (b archive.Base, err error) {
	s, err := snapshot.OpenContext(ctx, file)
	if err != nil {
		return b, err
	}
	defer s.Close()
	view, err := s.Keyspace()
	if err != nil {
		return b, err
	}
	hash, err := s.HashKV(ctx, 0, nil)
	if err != nil {
		return b, err
	}
	now := time.Now()
	b = archive.Base{Line: archive.NewLine(now), Taken: now, HashKV: hash.Hash, Compacted: max(1, view.Compacted())}
	if err := a.Key.Trace(ctx, s, &b, nil); err != nil {
		return b, err
	}
	b.Name = archive.NewBase(b.At.Revision, now)
	in, err := os.Open(file)
	if err != nil {
		return b, err
	}
	defer in.Close()
	packed, err := os.CreateTemp("", "packed-")
	if err != nil {
		return b, err
	}
	defer os.Remove(packed.Name())
	defer packed.Close()
	if b.Snapshot, err = a.Key.Pack(in, packed); err != nil {
		return b, err
	}
	return b, a.PutBase(ctx, b, packed)
}
