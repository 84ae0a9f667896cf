package agent

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/disk"
	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
)

var (
	// ErrManifest is returned if a manifest does not belong to an agent.
	ErrManifest = errors.New("not the manifest of an agent")
	// ErrNotStarted is returned if the kubelet does not run the agent.
	ErrNotStarted = errors.New("the agent does not start")
)

// PodDirs contains the node's directories with the files of the agents.
type PodDirs struct {
	Manifests string // the kubelet's directory of static pods
	Logs      string // logs and locks of the jobs
	FS        durable.FS
}

const prefix = "etcd-restore-"

var nameForm = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$`)

// checkJobName returns an error for an invalid name of a job.
func checkJobName(name string) error {
	if !nameForm.MatchString(name) {
		return fmt.Errorf("%w: %q is not the name of a job", ErrManifest, name)
	}
	return nil
}

// manifest returns the path of a job's manifest.
func (p PodDirs) manifest(name string) string {
	return filepath.Join(p.Manifests, prefix+name+".yaml")
}

// temporary returns the path to which a manifest is written before it is renamed. It is
// outside of the kubelet's directory, because the kubelet also reads incomplete files.
func (p PodDirs) temporary(name string) string {
	return filepath.Join(p.parent(), "."+prefix+name+".coming")
}

// parent returns the directory above the kubelet's, on the same mount.
func (p PodDirs) parent() string { return filepath.Dir(disk.ForRename(p.Manifests)) }

// Runs reports whether a job is running, in a pod or otherwise.
func (p PodDirs) Runs(name string) (bool, error) { return IsJobRunning(p.Logs, name) }

// Placed reports whether the manifest of a job is in the kubelet's directory, so that the
// kubelet will start or restart it.
func (p PodDirs) Placed(name string) bool {
	_, err := os.Lstat(p.manifest(name))
	return !errors.Is(err, os.ErrNotExist)
}

// Jobs returns the names of the jobs whose manifests are in the kubelet's directory.
func (p PodDirs) Jobs() ([]string, error) {
	entries, err := os.ReadDir(p.Manifests)
	if err != nil && !errors.Is(err, os.ErrNotExist) { // a host without a kubelet has no such directory
		return nil, err
	}
	var names []string
	for _, e := range entries {
		name, ours := strings.CutPrefix(strings.TrimSuffix(e.Name(), ".yaml"), prefix)
		if ours && e.Type().IsRegular() && filepath.Ext(e.Name()) == ".yaml" && checkJobName(name) == nil {
			names = append(names, name)
		}
	}
	return names, nil
}

// remove deletes the manifest of a job.
func (p PodDirs) remove(name string) error {
	if err := os.Remove(p.manifest(name)); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return p.FS.SyncDir(p.Manifests)
}
