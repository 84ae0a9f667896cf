package kubeobject

import (
	"encoding/base64"
	"fmt"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// IsSecret reports whether o is a Secret.
func IsSecret(o *unstructured.Unstructured) bool {
	return o.GetAPIVersion() == "v1" && o.GetKind() == "Secret"
}

// Mask replaces the data of a Secret, and the annotations that contain a copy of it (I10). API
// servers refuse the replaced data, so that it cannot be applied by mistake. Mask does not change other
// objects.
func Mask(o *unstructured.Unstructured) {
	if !IsSecret(o) {
		return
	}

	for name := range AnnotationsWithSecretData(o.Object) {
		_ = unstructured.SetNestedField(o.Object, "***", "metadata", "annotations", name) // cannot fail: the annotation exists
	}

	for _, field := range []string{"data", "stringData"} {
		value, found := o.Object[field]
		if !found {
			continue
		}
		data, ok := value.(map[string]any)
		if !ok {
			delete(o.Object, field)
			continue
		}

		for name, v := range data {
			s, _ := v.(string)
			plain, _ := base64.StdEncoding.DecodeString(s) // 0 bytes if s is not base64
			data[name] = fmt.Sprintf("*** (%d bytes)", len(plain))
		}
	}
}
