package preflight

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/safety"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// etcdManifest checks that one manifest runs etcd, and can be renamed.
func (s *subject) etcdManifest(context.Context) []Finding {
	e := s.Facts.Etcd
	if errors.Is(e.Err, staticpod.ErrNoEtcd) && s.inRun() {
		return skip("a restore has moved the manifest, see NoRunInProgress")
	}
	if e.Err != nil {
		return bad(hint.Default(e.Err, "run the restore on a host on which kubeadm has installed etcd, with etcd.yaml in %s", s.Facts.Manifests.Path))
	}
	if !e.File.Mode.IsRegular() {
		return bad(hint.New(fmt.Errorf("%w: %s is not a regular file, so the restore cannot move it out of the manifest directory and back", ErrNode, e.File.Path), "%s", unlink(e.File.Path)))
	}
	return nil
}

// inRun reports whether a restore on this node is unfinished. It may have moved the manifests.
func (s *subject) inRun() bool {
	return slices.ContainsFunc(s.Facts.Runs.Runs, func(r journal.Summary) bool { return r.Unfinished() != nil })
}

// manifestFolder checks that the directory has the manifests of the control plane, and no file that the
// kubelet would run instead. The kubelet reads every file there, whatever its name: a backup of
// etcd.yaml would start the old etcd during the restore.
func (s *subject) manifestFolder(ctx context.Context) []Finding {
	m := s.Facts.Manifests
	if m.Err != nil {
		return bad(hint.Default(m.Err, "inspect the directory: ls -la %s", hint.Path(m.Path)))
	}

	var found []Finding
	for _, f := range m.Findings {
		found = append(found, s.stray(f)...)
	}

	for _, name := range s.clients() {
		_, err := m.Folder.Component(name)
		switch {
		case errors.Is(err, fs.ErrNotExist) && s.inRun():
			found = append(found, skip("a restore has moved the manifest of %s, see NoRunInProgress", name)...)
		case errors.Is(err, fs.ErrNotExist) && nodesetup.IsOptional(name) && len(service.FindUnits(ctx, s.Node, name)) == 0:
			found = append(found, warn(hint.New(fmt.Errorf("no manifest in %s runs %s, so the restore neither stops nor starts it", m.Path, name),
				"if it was moved away, move it back"))...)
		case errors.Is(err, fs.ErrNotExist):
			err = hint.New(fmt.Errorf("%w: no manifest in %s runs %s", ErrNode, m.Path, name), "if it was moved away, move it back first")
			for _, unit := range service.MostUsed(service.FindUnits(ctx, s.Node, name)) { // its flags are not visible
				err = unit.Err
			}
			found = append(found, bad(err)...)
		case err != nil:
			found = append(found, bad(hint.Default(err, "inspect the directory: ls -la %s", hint.Path(m.Path)))...)
		}
	}

	if server, err := m.Folder.Component("kube-apiserver"); err == nil { // a restore ends when the API server is ready
		_, err := apiserver.LocalServer(server.Manifest)
		found = append(found, bad(err)...)
	}

	for _, name := range append(s.clients(), "etcd") {
		file, isService, err := s.Facts.Component(name)
		if err != nil {
			continue
		}
		if !isService {
			continue
		}
		for _, unit := range service.FindUnits(ctx, s.Node, name) {
			if unit.Name == file.Name && unit.Lack != nil {
				found = append(found, vitalIf(s.serves(ctx), bad(fmt.Errorf("%w: %w", ErrNode, unit.Lack)))...)
			}
		}
	}
	return found
}

// stray returns the finding about a stray file in the directory. The hint moves the file away only if
// the kubelet runs the same pods without it.
func (s *subject) stray(f staticpod.Finding) []Finding {
	file := filepath.Join(s.Facts.Manifests.Path, f.File)
	err := fmt.Errorf("%w: %s does not belong there: %s", ErrNode, file, f.Detail)
	switch {
	case f.Problem == staticpod.ProblemDirectory: // harmless
		return warn(err)
	case f.Problem == staticpod.ProblemLink:
		return bad(hint.New(err, "%s", unlink(file)))
	case f.Idle && f.Problem == staticpod.ProblemDuplicate:
		return bad(hint.New(err, "move it away, on one node at a time, because the kubelet then restarts the pod: mv %s %s", hint.Path(file), hint.Path(s.besides(f.File))))
	case f.Idle:
		return bad(hint.New(err, "move it away: mv %s %s", hint.Path(file), hint.Path(s.besides(f.File))))
	case f.Other != "":
		return bad(hint.New(err, "compare both, and move the wrong one to another directory: diff %s %s", hint.Path(filepath.Join(s.Facts.Manifests.Path, f.Other)), hint.Path(file)))
	}
	return bad(hint.New(fmt.Errorf("%w: %s cannot be read: %s", ErrNode, file, f.Detail), "correct it: vi %s", hint.Path(file)))
}

// unlink returns the command that replaces a link with the file.
func unlink(file string) string {
	return fmt.Sprintf("put the file itself there: cp --remove-destination \"$(readlink -f %[1]s)\" %[1]s", hint.Path(file))
}

// besides returns the path for a file that must leave the directory: on the same file system, and not
// watched by the kubelet.
func (s *subject) besides(name string) string {
	return filepath.Join(filepath.Dir(s.Facts.Manifests.Path), name+".moved")
}

// manifestParking checks that the manifests can be renamed into another directory. A copy would not do:
// the kubelet would run a manifest that is only half written.
func (s *subject) manifestParking(context.Context) []Finding {
	if s.Unplanned {
		return noPlan()
	}
	if s.Facts.Manifests.Err != nil {
		return skip("the manifest directory cannot be read, see ManifestFolder")
	}
	if !s.Facts.Static() {
		return nil
	}

	from := s.Facts.Manifests.Path
	to := s.Node.Path(s.Parking)
	if !filepath.IsAbs(s.Parking) || disk.Inside(to, from) {
		return bad(hint.New(fmt.Errorf("%w: %s cannot be used to hide manifests from the kubelet", ErrNode, to),
			"choose a directory next to %s", from))
	}

	if err := writable(from); err != nil {
		return bad(err)
	}
	above, err := existing(to)
	if err != nil {
		return bad(hint.Default(err, "choose a directory next to %s", from))
	}
	if err := writable(above); err != nil {
		return bad(err)
	}

	same, err := sameMount(from, above)
	if err != nil {
		return bad(hint.Default(err, "choose a directory next to %s", from))
	}
	if !same {
		return bad(hint.New(fmt.Errorf("%w: nothing can be renamed from %s to %s: they are on different mounts", ErrNode, from, to),
			"choose a directory for the manifests on the file system of %s", from))
	}
	return nil
}

// flagsKnown reports whether etcd's manifest or unit was found, and all its flags could be read.
func (s *subject) flagsKnown() bool {
	return s.Facts.Etcd.Err == nil && s.Facts.Etcd.FlagsErr == nil
}

// etcdFlags checks that all flags of etcd are known, and that none would split the new cluster.
func (s *subject) etcdFlags(ctx context.Context) []Finding {
	e := s.Facts.Etcd
	if e.Err != nil {
		return skip("there is no etcd to check, see EtcdManifest")
	}
	if e.FlagsErr != nil {
		return bad(hint.Default(e.FlagsErr, "write each of etcd's flags as a plain value into %s", e.File.Path))
	}

	if !e.ForceNewCluster {
		return nil
	}

	err := safety.Forced(e.Name, hint.Path(e.File.Path))
	if s.Cluster != nil && len(s.Cluster.Members) == 1 {
		return warn(err)
	}
	rollbackSplits := s.hasPeers() && len(s.Facts.Data.Source.Voters()) > 1 && s.serves(ctx) // the old etcd would start with it
	return vitalIf(rollbackSplits, bad(fmt.Errorf("%w: %w", ErrNode, err)))
}

// etcdStorage checks that etcd's data directory on the node is known, and that etcd can be configured
// to use another one.
func (s *subject) etcdStorage(context.Context) []Finding {
	e := s.Facts.Etcd
	switch {
	case e.Err != nil:
		return skip("there is no etcd to check, see EtcdManifest")
	case e.StorageErr != nil:
		return bad(hint.Default(e.StorageErr, "put etcd's data in a hostPath volume, in %s", e.File.Path))
	}
	return append(s.cutover(), s.oldData()...)
}

// cutover checks the planned change of the manifest, and whether it survives the next kubeadm upgrade,
// which writes a new manifest.
func (s *subject) cutover() []Finding {
	const exchange = "exchange the old and the new directory, which leaves the manifest alone: --data-dir-mode=swap"
	e := &s.Facts.Etcd
	if s.DataDir == "" {
		return nil
	}

	if !s.Swap {
		if _, err := e.File.Manifest.Edits(e.Storage, s.DataDir, s.WALDir); err != nil {
			return bad(hint.Default(err, exchange))
		}
		if why := e.Pinned(s.Noted); why != "" {
			return bad(hint.New(fmt.Errorf("%w: the next kubeadm upgrade would not find the restored data: %s", ErrNode, why), exchange))
		}
	}

	if other := s.Facts.OtherData(s.Node, s.Noted); other != "" {
		return warn(hint.New(fmt.Errorf("%s contains older data of etcd. A kubeadm upgrade would start etcd with that data, unless a patch names %s", other, e.Storage.Data.HostPath()),
			"if there is such a patch, move %s away; if not, correct etcd.local.dataDir after the restore: %s", hint.Path(other), hint.Kubectl("-n kube-system edit configmap kubeadm-config")))
	}
	if installer := s.Facts.Setup.OrDefault().Installer; installer != nil && !s.Swap {
		return warn(hint.New(fmt.Errorf("a new path for etcd's data is a risk: %s", installer.ManifestRisk()), exchange))
	}
	return nil
}

// noOldDataError marks a finding for Result.NoOldData.
type noOldDataError struct{ error }

func (e noOldDataError) Unwrap() error { return e.error }

// oldData checks the current data, which proves the highest revision and is needed for a rollback.
func (s *subject) oldData() []Finding {
	e := s.Facts.Etcd
	d := s.Facts.Data
	now := s.report().Data
	switch {
	case now.MovedTo != "":
		return bad(hint.New(fmt.Errorf("%w: etcd is configured with %s, which has a barrier, but its data is in %s: a restore would not see the writes there", ErrNode, now.Barrier, now.MovedTo),
			"you probably need no restore; correct the path first: %s", hint.Plugin("status")))
	case errors.Is(d.Err, fs.ErrNotExist), errors.Is(d.Dir.Err, fs.ErrNotExist):
		return warn(noOldDataError{fmt.Errorf("the old data directory %s is gone: no revision can be read from it, and a rollback will not find any data", e.Storage.Data.HostPath())})
	case d.Err != nil:
		return bad(hint.Default(d.Err, "inspect it: ls -la %s", hint.Path(d.Dir.Local)))
	case d.SourceErr != nil:
		return warn(noOldDataError{fmt.Errorf("the old data cannot be read, so a rollback to it may fail: %w", d.SourceErr)})
	}
	return nil
}
