package kubediff

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"hash"
	"maps"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// Essence returns a substitute of a few bytes for a stored object, for which [Judge] finds the same noise and warnings. It
// returns nil if the value is encrypted or damaged.
func Essence(r schema.GroupResource, value []byte) *unstructured.Unstructured {
	if r == (schema.GroupResource{Resource: "nodes"}) {
		return nodeEssence(value)
	}

	o, err := kubeobject.Decoder{}.Content("", value, 0)
	if err != nil {
		return nil
	}

	sum := sha256.New()
	digest(sum, noisyFields(r), "", o.Object)
	spec := map[string]any{"digest": short(sum.Sum(nil))}
	for _, name := range []string{"type", "volumeName"} {
		if text, _, _ := unstructured.NestedString(o.Object, "spec", name); text != "" {
			spec[name] = text
		}
	}

	essence := &unstructured.Unstructured{Object: map[string]any{"kind": o.GetKind(), "spec": spec}}
	if r == claims() {
		essence.SetUID(o.GetUID())
	}
	return essence
}

// nodeEssence removes the noisyFields of a Node from its Go type. That is many times faster, and every Node has changed a few
// minutes after a snapshot.
func nodeEssence(value []byte) *unstructured.Unstructured {
	decoded, _, _ := scheme.Codecs.UniversalDeserializer().Decode(value, nil, nil)
	node, is := decoded.(*corev1.Node)
	if !is {
		return nil
	}

	node.ManagedFields = nil
	node.ResourceVersion = ""
	node.Generation = 0
	node.Status.Images = nil
	for i := range node.Status.Conditions {
		node.Status.Conditions[i].LastHeartbeatTime.Reset()
	}

	rest, err := node.Marshal()
	if err != nil {
		return nil
	}
	sum := sha256.Sum256(rest)
	return &unstructured.Unstructured{Object: map[string]any{"kind": "Node", "digest": short(sum[:])}}
}

func short(sum []byte) string { return base64.StdEncoding.EncodeToString(sum[:9]) }

// digest adds the value at a path to a sum, without the fields that the API server sets and those that are noise.
func digest(sum hash.Hash, noise [][2]string, path string, value any) {
	if slices.Contains(serverFields(), path) || matches(noise, path) {
		return
	}
	if shorter := FieldPath(path); shorter != path {
		fmt.Fprintf(sum, "%s\x00", path) // the paths below it lack the middle
		path = shorter
	}

	switch value := value.(type) {
	case nil:
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			digest(sum, noise, fieldPath(path, name), value[name])
		}
	case []any:
		for i, element := range value {
			digest(sum, noise, path+"["+strconv.Itoa(i)+"]", element)
		}
	default:
		fmt.Fprintf(sum, "%s\x00%v\x00", path, value)
	}
}
