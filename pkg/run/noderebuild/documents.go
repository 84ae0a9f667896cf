package noderebuild

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"

	utilyaml "k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
)

// ofKind returns the document with a kind from a file for kubeadm, or an empty one. As kubeadm does, it accepts the
// documents in any order and ignores unknown ones.
func ofKind(text, kind string) (map[string]any, error) {
	found := map[string]any{}
	for reader := utilyaml.NewYAMLReader(bufio.NewReader(bytes.NewReader([]byte(text)))); ; {
		part, err := reader.Read()
		if errors.Is(err, io.EOF) {
			return found, nil
		}

		document := map[string]any{}
		if err == nil {
			err = yaml.Unmarshal(part, &document)
		}

		switch {
		case err != nil:
			return nil, fmt.Errorf("%w: kubeadm's configuration cannot be read: %w", ErrMachine, err)
		case document["kind"] != kind:
		case len(found) > 0: // kubeadm refuses it, too
			return nil, hint.New(fmt.Errorf("%w: kubeadm's configuration has %s twice", ErrMachine, kind), "remove one of them")
		default:
			found = document
		}
	}
}
