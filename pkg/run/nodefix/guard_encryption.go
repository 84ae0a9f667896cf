package nodefix

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/kube/encryption"
)

// neededEncryption returns the path on the node of the encryption configuration that a manifest of the API server must have, or ""
// if it may have none. Without it, the API server would store Secrets unencrypted, even while it is not ready.
func (g *guard) neededEncryption(ctx context.Context, m *staticpod.Manifest) (string, error) {
	own := kubeadm.SafeguardsOf(m).Encryption
	if own != "" && g.before != nil && own == kubeadm.SafeguardsOf(g.before).Encryption {
		return own, nil
	}

	witnesses := encrypting(g.working)
	switch {
	case len(witnesses) > 0:
	case own != "":
		return own, nil
	case g.isDataEncrypted(ctx):
		if witnesses = encrypting(g.written); len(witnesses) == 0 {
			return "", hint.New(errors.New("etcd has encrypted objects, and the file with their keys is not known"),
				"write the manifest yourself, with --%s and a volume for its file, then: %s", kubeadm.EncryptionFlag, hint.Again())
		}
	case g.before != nil || g.wasReady:
		return "", nil
	default:
		if witnesses = encrypting(g.written); len(witnesses) == 0 {
			return "", nil
		}
	}

	var first error
	for _, w := range witnesses {
		err := g.checkKeys(w.Encryption, w.Encryption == own)
		if err == nil {
			return w.Encryption, nil
		}
		if first == nil {
			first = errMissing(fmt.Errorf("%s has --%s with %s: %w", w.name, kubeadm.EncryptionFlag, w.Encryption, err))
		}
	}
	return "", first
}

func encrypting(all []witness) []witness {
	return slices.DeleteFunc(slices.Clone(all), func(w witness) bool { return w.Encryption == "" })
}

// isDataEncrypted reports whether the data shows that an API server encrypts. If one was ready without keys, only Secrets count,
// because it can be ready with other objects that it cannot read.
func (g *guard) isDataEncrypted(ctx context.Context) bool {
	if g.wasReady {
		return g.StoresEncrypted(ctx, "/secrets/")
	}
	return g.StoresEncrypted(ctx, "")
}

// checkKeys returns an error unless the node has an encryption configuration at a path. A file that the manifest does not name yet
// has to be valid, and safe from other users, because a mirror pod can be forged.
func (g *guard) checkKeys(file string, isNamed bool) error {
	local := g.Host.Resolve(file)
	info, err := os.Stat(local)
	switch {
	case err != nil:
		return err
	case !info.Mode().IsRegular() || info.Size() == 0:
		return errors.New("it is empty, or not a file")
	case isNamed:
		return nil
	}
	if err := staticpod.CheckOwner(info, os.Geteuid()); err != nil {
		return err
	}
	_, err = encryption.Load(local)
	return err
}

// withEncryption returns the manifest of the API server with the flag and the volume for neededEncryption.
func (g *guard) withEncryption(ctx context.Context, m *staticpod.Manifest) (*staticpod.Manifest, error) {
	file, err := g.neededEncryption(ctx, m)
	if err != nil {
		return nil, err
	}
	if file == kubeadm.SafeguardsOf(m).Encryption {
		return m, nil
	}

	c, err := m.Program(nodesetup.APIServerComponent)
	if err != nil {
		return nil, err
	}
	if m, err = m.WithContainer(c.WithFlag(kubeadm.EncryptionFlag, file)); err != nil {
		return nil, err
	}
	if host, _ := m.HostPath(c, file); host == file { // "" without a volume
		return m, nil
	}
	return editServer(m, func(pod *corev1.Pod, c *corev1.Container) bool {
		addVolume(pod, c, "etcd-restore-encryption", file, corev1.VolumeMount{MountPath: file, ReadOnly: true})
		return true
	})
}
