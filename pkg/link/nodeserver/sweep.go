package nodeserver

import (
	"context"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/scratch"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/agent"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodeprune"
)

// sweep removes programs, uploads and job logs, and the private CA keys that older versions have left in finished runs.
func (s Server) sweep(_ context.Context, r nodeapi.SweepRequest) (agent.Swept, error) {
	if err := s.refuseInUse(); err != nil {
		return agent.Swept{}, err
	}
	keys, err := s.removeKeys()
	if err != nil {
		return agent.Swept{}, err
	}
	swept, err := agent.Sweep(s.StateDir, r.KeepProgram)
	swept.Removed = append(keys, swept.Removed...)
	return swept, err
}

func (s Server) checkSweep(context.Context, noInput) error { return s.refuseInUse() }

// sweepAgents removes the manifests of finished jobs.
func (s Server) sweepAgents(context.Context, noInput) (nodeapi.SweptAgents, error) {
	if err := s.refuseUnfinished(); err != nil {
		return nodeapi.SweptAgents{}, err
	}
	jobs, err := s.Agents().Sweep()
	return nodeapi.SweptAgents{Jobs: notation.ListField(jobs)}, err
}

// sweepOtherPrograms removes the other versions of this program. The script that installs the program sends the request.
func (s Server) sweepOtherPrograms(context.Context, noInput) error {
	if err := s.refuseUnfinished(); err != nil {
		return err
	}
	return agent.RemoveOtherPrograms(s.StateDir)
}

// ExpireUploads removes old uploads, unless they may be in use.
func (s Server) ExpireUploads() {
	for _, dir := range s.lendingDirs() {
		scratch.Expire(dir, s.refuseInUse)
	}
}

// removeKeys removes private keys of CAs that older versions have left in finished runs.
func (s Server) removeKeys() (paths []string, err error) {
	runs, err := s.Runs()
	if err != nil {
		return nil, err
	}

	items, err := nodeprune.Find(nodeprune.Request{Folder: s.StateDir, Runs: runs})
	for _, i := range items {
		if i.Kind != nodeprune.Keys {
			continue
		}
		if err := nodeprune.Remove(i); err != nil {
			return paths, err
		}
		paths = append(paths, i.Path)
	}
	return paths, err
}

// refuseInUse returns an error if a run, an upload, a job or a workstation may need the files.
func (s Server) refuseInUse() error {
	if err := s.refuseUnfinished(); err != nil {
		return err
	}
	return agent.CheckIdle(s.StateDir)
}

// refuseUnfinished returns an error while a run is unfinished, because the run may need the files.
func (s Server) refuseUnfinished() error {
	if journal.Busy(s.StateDir) {
		return hint.New(fmt.Errorf("%w in %s", journal.ErrLocked, s.StateDir), "wait for it: %s", hint.OnNode("runs"))
	}
	runs, err := s.Runs()
	if err != nil {
		return err
	}
	for _, r := range runs {
		if err := r.Unfinished(); err != nil {
			return err
		}
	}
	return nil
}
