package kubeadm

import (
	"fmt"

	"github.com/coreos/go-semver/semver"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

// EtcdVersion returns the version of etcd in the name of its image.
func EtcdVersion(image string) (*semver.Version, error) { return ImageVersion(image) }

// ImageVersion returns the version of the program in the name of an image: 3.6.6 for
// registry.k8s.io/etcd:3.6.6-0 and for mirror.example:5000/etcd:v3.6.6@sha256:...
// It ignores a vendor's suffix, as in v3.5.16-eks-1-33-10. It fails for a name that has only a digest.
func ImageVersion(image string) (*semver.Version, error) {
	tag := notation.ImageTag(image)
	if tag == "" {
		return nil, fmt.Errorf("%w: image %q has no tag", ErrVersion, image)
	}

	v := notation.ParseVersion(tag)
	if v == nil {
		return nil, fmt.Errorf("%w: the tag of image %q is not a version", ErrVersion, image)
	}
	return v, nil
}
