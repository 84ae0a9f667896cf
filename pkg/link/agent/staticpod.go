package agent

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
)

// InstallProgram copies a program to place, a path of the form PROGRAMS/SHA256/NAME on this node.
// It creates the last two directories if they are missing, and makes sure that only their
// owner can write to them. sum is the expected SHA-256 of the program, in hex. If program and
// place are the same file, InstallProgram only checks the SHA-256. A program that was copied to a
// node calls InstallProgram for itself.
func InstallProgram(program, place, sum string) error {
	if installed, err := os.Stat(place); err == nil {
		if info, err := os.Stat(program); err == nil && os.SameFile(installed, info) {
			return copyVerified(program, sum, io.Discard)
		}
	}

	folder := filepath.Dir(place)
	if err := transport.MakeFolder(filepath.Dir(folder)); err != nil {
		return err
	}
	if err := transport.MakeFolder(folder); err != nil {
		return err
	}

	part, err := os.CreateTemp(folder, ".part-*")
	if err != nil {
		return err
	}

	err = copyVerified(program, sum, part)
	if err == nil {
		err = part.Chmod(0o700)
	}
	if err == nil {
		err = part.Sync()
	}
	if err = errors.Join(err, part.Close()); err == nil {
		err = os.Rename(part.Name(), place)
	}
	if err != nil {
		return errors.Join(err, os.Remove(part.Name()))
	}

	return durable.FS{}.SyncDir(folder)
}

// copyVerified copies the program to a writer. It returns ErrDigest if the SHA-256 of the program is not sum.
func copyVerified(program, sum string, to io.Writer) error {
	f, err := os.Open(program)
	if err != nil {
		return err
	}
	defer f.Close()
	h := sha256.New()
	if _, err := io.Copy(io.MultiWriter(h, to), f); err != nil {
		return err
	}
	if got := hex.EncodeToString(h.Sum(nil)); got != sum {
		return fmt.Errorf("%w: its SHA-256 is %s, not %s", transport.ErrDigest, got, sum)
	}
	return nil
}

// podStartTimeout limits the time in which the kubelet must start an agent. A healthy kubelet
// needs one or two seconds.
const podStartTimeout = 45 * time.Second

// Leave starts a job as a static pod: it writes the manifest text to the kubelet's
// directory, and returns when the job runs or has ended. If a job with this name exists,
// Leave does not change its manifest.
func (p PodDirs) Leave(ctx context.Context, name string, text []byte) error {
	if err := checkJobName(name); err != nil {
		return err
	}
	runs, err := p.Runs(name)
	if err != nil {
		return err
	}
	if runs {
		return nil
	}

	_, err = os.Lstat(p.manifest(name))
	added := errors.Is(err, os.ErrNotExist)
	if added {
		err = p.add(name, text)
	}
	if err != nil {
		return err
	}

	return p.await(ctx, name, added)
}

// add checks a manifest and writes it to the kubelet's directory. The kubelet never sees an incomplete file.
func (p PodDirs) add(name string, text []byte) error {
	parsed, err := staticpod.Parse(text)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrManifest, err)
	}
	if parsed.Pod.Labels["app.kubernetes.io/name"] != "etcd-restore" || parsed.Pod.Labels["app.kubernetes.io/instance"] != name {
		return fmt.Errorf("%w: its labels do not match job %s", ErrManifest, name)
	}

	if err := p.FS.RemoveAll(p.temporary(name)); err != nil {
		return err
	}
	if err := p.FS.WriteFile(p.temporary(name), text); err != nil {
		return err
	}
	if err := p.FS.Rename(p.temporary(name), p.manifest(name)); err != nil {
		return errors.Join(err, p.FS.RemoveAll(p.temporary(name)))
	}
	return nil
}

// await waits until the job runs, or has ended and removed its manifest. If the kubelet does
// not start the job in time, await returns an error. Then it also removes the manifest if
// Leave has just added it. An older manifest stays: it belongs to an interrupted job, which
// continues when the kubelet starts it.
func (p PodDirs) await(ctx context.Context, name string, added bool) error {
	limited, cancel := context.WithTimeout(ctx, podStartTimeout)
	defer cancel()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()

	for {
		runs, err := p.Runs(name)
		if err != nil {
			return err
		}
		if runs {
			return nil
		}
		if _, err := os.Lstat(p.manifest(name)); errors.Is(err, os.ErrNotExist) {
			return nil
		}

		select {
		case <-tick.C:
			continue
		case <-limited.Done():
		}

		var removeErr error
		if added {
			removeErr = p.remove(name)
		}
		if ctx.Err() != nil {
			return errors.Join(ctx.Err(), removeErr)
		}
		return errors.Join(hint.New(fmt.Errorf("%w within %s: %s", ErrNotStarted, podStartTimeout, p.manifest(name)),
			"search the kubelet's log for the reason: journalctl -u kubelet -n 100 | grep %s%s", prefix, name), removeErr)
	}
}

// Run runs a job in the agent's pod. When the job has ended, with any exit code, Run removes
// the manifest, so that the kubelet does not start the job again. If ctx ends, the kubelet
// is stopping the pod. Then the manifest stays, and the kubelet will start the job again.
func (p PodDirs) Run(ctx context.Context, name string, args []string, job func(ctx context.Context, log io.Writer) (code int)) error {
	stay, err := EnterJob(p.Logs, name, "")
	if err != nil {
		return err
	}

	stay.Begin(args)
	code := job(ctx, stay.Log)
	stay.End("exit code %d", code)
	if err := ctx.Err(); err != nil {
		return err
	}

	if err := stay.Log.Sync(); err != nil {
		return err
	}
	return p.remove(name)
}

// Sweep removes the manifests of jobs that are not running, and returns the names of
// these jobs. The caller must make sure that no unfinished run needs them. Sweep also
// removes temporary files of manifests that were not added to the kubelet's directory.
func (p PodDirs) Sweep() ([]string, error) {
	names, err := p.Jobs()
	if err != nil {
		return nil, err
	}

	var swept []string
	var errs []error
	for _, name := range names {
		runs, err := p.Runs(name)
		if err == nil && !runs {
			if err = p.remove(name); err == nil {
				swept = append(swept, name)
			}
		}
		errs = append(errs, err)
	}

	temporary, err := filepath.Glob(filepath.Join(p.parent(), "."+prefix+"*.coming"))
	errs = append(errs, err)
	for _, file := range temporary {
		if name := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(file), "."+prefix), ".coming"); checkJobName(name) == nil {
			errs = append(errs, os.Remove(file))
		}
	}

	return swept, errors.Join(errs...)
}
