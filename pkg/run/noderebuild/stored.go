package noderebuild

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderun"
)

// rootIn returns the copy of the machine's root directory in dir, or else another machine's copy. It returns ""
// if dir contains no copy.
func rootIn(dir, machine string) (string, error) {
	machines, err := os.ReadDir(dir)
	if err != nil {
		return "", err
	}

	roots := []string{dir}
	for _, m := range machines {
		if !m.IsDir() {
			continue
		}
		if root := inCopy(dir, m.Name()); m.Name() == machine {
			roots = slices.Insert(roots, 1, root)
		} else {
			roots = append(roots, root)
		}
	}

	at := slices.IndexFunc(roots, func(root string) bool {
		return noderun.IsThere(inCopy(root, nodesetup.DefaultCertificates)) || storedCertificates(root) != ""
	})
	if at < 0 {
		return "", nil
	}
	return roots[at], nil
}

// storedCertificates returns the certificatesDir of the machine whose root directory was copied to root. It returns "" if
// the copy has no manifest of the API server with kubeadm's volume for it.
func storedCertificates(root string) string {
	for _, dir := range []string{kubeadm.OldManifests, nodesetup.DefaultManifests} {
		text, err := bounded.ReadFile(inCopy(root, path.Join(dir, nodesetup.APIServerComponent+".yaml")), bounded.File)
		if err != nil {
			continue // oldManifests reports a file that cannot be read
		}
		m, err := staticpod.Parse(text)
		if err != nil {
			continue
		}

		for _, v := range m.Pod.Volumes {
			if v.Name == "k8s-certs" && path.IsAbs(v.HostPath) {
				return path.Clean(v.HostPath)
			}
		}
	}
	return ""
}

// storedKubelet returns the settings of the kubelet in the copy of a machine's root directory. root is "" if there is no copy.
func storedKubelet(root string) (k kubeadm.KubeletSettings, err error) {
	if root == "" {
		return k, nil
	}

	text, err := bounded.ReadFile(inCopy(root, kubeadm.OldKubelet), bounded.File)
	if errors.Is(err, fs.ErrNotExist) {
		return k, nil
	} else if err != nil {
		return k, err
	}

	if err := json.Unmarshal(text, &k); err != nil {
		return k, fmt.Errorf("%w: the stored file %s: %w", ErrMachine, kubeadm.OldKubelet, err)
	}
	if k.Manifests != "" {
		k.Manifests = path.Clean(k.Manifests)
	}
	return k, nil
}
