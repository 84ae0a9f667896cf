package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
)

// phaseTimeout is the timeout for one call of kubeadm.
const phaseTimeout = 2 * time.Minute

// manifests returns the manifests that kubeadm writes.
func manifests() []string {
	return []string{"etcd.yaml", "kube-apiserver.yaml", "kube-controller-manager.yaml", "kube-scheduler.yaml"}
}

const (
	folder     = "manifests"           // directory for the manifests
	configFile = "kubeadm-config.yaml" // the ClusterConfiguration in the ConfigMap of that name
)

// writeShape writes what kubeadm generates from a configuration: the manifests and the
// ClusterConfiguration. The directory joined has etcd's manifest for a member that joins two others,
// and the directory moved has the files for a ClusterConfiguration in which pkg/host/kubeadm has changed the data directory.
func (r *release) writeShape(ctx context.Context, temp, out string, config []byte) error {
	config = bytes.ReplaceAll(config, []byte("@KUBERNETES@"), []byte(r.version))
	kept, err := r.dryRun(ctx, temp, out, config, manifests())
	if err != nil {
		return err
	}
	if err := r.writeJoined(ctx, temp, filepath.Join(out, "joined", folder), config); err != nil {
		return err
	}
	dir, err := kubeadm.DataDir(kept)
	if err != nil {
		return err
	}
	edited, err := kubeadm.SetDataDir(kept, dir+"-restored-x")
	if err != nil {
		return err
	}
	file := filepath.Join(temp, "edited.yaml")
	if err := os.WriteFile(file, edited, 0o600); err != nil {
		return err
	}
	if _, err := r.run(ctx, temp, "config", "validate", "--config", file); err != nil {
		return err
	}
	initConfiguration, _, _ := bytes.Cut(config, []byte("---\n"))
	config = slices.Concat(initConfiguration, []byte("---\n"), edited)
	_, err = r.dryRun(ctx, temp, filepath.Join(out, "moved"), config, []string{"etcd.yaml"})
	return err
}

// dryRun writes some of the manifests that kubeadm generates from a configuration, and returns the
// ClusterConfiguration that it would upload to the cluster.
func (r *release) dryRun(ctx context.Context, temp, out string, config []byte, names []string) ([]byte, error) {
	file := filepath.Join(temp, "config.yaml")
	if err := os.WriteFile(file, config, 0o600); err != nil {
		return nil, err
	}
	var output []byte
	// The last phase needs a kubeconfig, even in a dry run.
	for _, p := range []string{"certs ca", "kubeconfig admin", "control-plane all", "etcd local", "upload-config kubeadm"} {
		args := append([]string{"init", "phase"}, strings.Fields(p)...)
		var err error
		if output, err = r.run(ctx, temp, append(args, "--dry-run", "--config", file)...); err != nil {
			return nil, err
		}
	}
	kept, err := clusterConfiguration(output)
	if err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Join(out, folder), 0o755); err != nil {
		return nil, err
	}
	for _, name := range names {
		text, err := os.ReadFile(filepath.Join(temp, name))
		if err != nil {
			return nil, err
		}
		if err := os.WriteFile(filepath.Join(out, folder, name), text, 0o644); err != nil {
			return nil, err
		}
	}
	return kept, os.WriteFile(filepath.Join(out, configFile), kept, 0o644)
}

// run runs kubeadm, with temp in the place of /etc/kubernetes.
func (r *release) run(ctx context.Context, temp string, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, phaseTimeout)
	defer cancel()
	return run(ctx, temp, []string{"KUBEADM_INIT_DRYRUN_DIR=" + temp}, r.kubeadm, args...)
}

// clusterConfiguration returns the ClusterConfiguration from the objects in the output of a dry run.
func clusterConfiguration(output []byte) ([]byte, error) {
	for part := range bytes.SplitSeq(output, []byte("\n[dryrun] ")) {
		_, object, found := bytes.Cut(part, []byte("Attached object:\n"))
		var config struct {
			Metadata struct{ Name string }
			Data     map[string]string
		}
		if !found || yaml.Unmarshal(object, &config) != nil || config.Metadata.Name != kubeadm.ConfigMap {
			continue
		}
		return []byte(config.Data[kubeadm.ConfigKey]), nil
	}
	return nil, fmt.Errorf("kubeadm would not create the ConfigMap %s:\n%s", kubeadm.ConfigMap, output)
}

// writeJoined writes etcd's manifest for a member that joins two others.
func (r *release) writeJoined(ctx context.Context, temp, out string, config []byte) error {
	file := filepath.Join(temp, "config.yaml")
	if err := os.WriteFile(file, config, 0o600); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, phaseTimeout)
	defer cancel()
	_, err := run(ctx, temp, nil, r.joined, file, out)
	return err
}
