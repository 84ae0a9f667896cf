package node

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/layout"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// inspectMember inspects the member of a StatefulSet from its work pod. The member is like a host that only runs etcd.
func (l *inspector) inspectMember(ctx context.Context, m *PodMember) {
	f := l.facts
	f.member = m
	f.Hostname = m.Pod
	f.Layout = layout.Layout{Name: layout.EtcdOnly}
	f.Root = true
	f.Manifests.Folder = &staticpod.Folder{}
	f.Kubelet.ConfigErr = fmt.Errorf("a work pod does not see the kubelet: %w", fs.ErrNotExist)
	f.Etcd = etcdOfMember(m)

	settled := time.Now().Add(crashTime)
	var parts sync.WaitGroup
	parts.Go(func() { f.Data = l.data(ctx) })
	parts.Go(func() { f.Live = l.live(ctx) })
	parts.Go(func() { f.Load = l.load(ctx) })
	parts.Go(func() { f.Certificates = l.certificates(f.Etcd.Files) })
	parts.Go(func() { f.Runs = restoresOn(m.Data) })
	parts.Wait()

	for f.Data.Running && f.Live.Err != nil && ctx.Err() == nil { // does it hang, or is it in a crash loop?
		f.Data = l.data(ctx)
		if time.Now().After(settled) {
			break
		}
		time.Sleep(crashTime / 20)
	}
}

// crashTime is how long an etcd in a crash loop is expected to lock its data.
const crashTime = 2 * time.Second

func etcdOfMember(m *PodMember) Etcd {
	at := func(p PodPlace) staticpod.Location {
		return staticpod.Location{Path: p.Path, VolumePath: p.Path}
	}

	e := Etcd{Container: m.Container, RunBy: nodesetup.StatefulSet, Etcdctl: m.Etcdctl(), VersionErr: errors.New("etcd does not answer")}
	e.Storage.Data = at(m.Data)
	if m.WAL != nil {
		e.Storage.WAL = new(at(*m.WAL))
	}

	e.readFlags()
	if m.Unknown && !m.Advertises() { // its script sets them
		e.Name = ""
		e.PeerURLs = nil
		e.InitialCluster = ""
	}

	e = e.InUnit("", nil)
	e.Files = slices.DeleteFunc(e.Files, func(f kubeadm.Files) bool { return f.CA == "" })
	return e
}

// restoresOn returns the restores that have put their data on a claim. The workstation knows the unfinished runs.
func restoresOn(data PodPlace) Runs {
	r := Runs{Path: data.Runs()}
	dirs, err := os.ReadDir(r.Path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		r.Err = err
		return r
	}

	for _, dir := range dirs {
		path := filepath.Join(r.Path, dir.Name(), PlanFile)
		info, err := os.Stat(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}

		plan, readErr := bounded.ReadFile(path, bounded.File)
		r.Err = errors.Join(err, readErr)
		if r.Err != nil {
			return r
		}
		state := journal.State{Begun: info.ModTime(), Changed: info.ModTime(), Committed: true, Outcome: journal.Complete}
		r.Runs = append(r.Runs, journal.Summary{Name: dir.Name(), State: state, Plan: plan})
	}
	return r
}
