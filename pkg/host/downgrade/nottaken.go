package downgrade

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// notTaken returns each value of a mirror pod that the merged pod does not have, such as resources.limits.memory=256Mi.
// It only names variables and annotations, because their values may be secret (I10).
func notTaken(component string, mirror, merged *corev1.Pod) (all []string, err error) {
	was, err := valuesOf(mirror)
	if err != nil {
		return nil, err
	}
	is, err := valuesOf(merged)
	if err != nil {
		return nil, err
	}

	for _, path := range slices.Sorted(maps.Keys(was)) {
		value, isSet := is[path]
		unchanged := value == was[path] && isSet
		wasDefault := !isSet && strings.HasSuffix(path, ".imagePullPolicy") && was[path] == string(corev1.PullIfNotPresent)
		if unchanged || wasDefault {
			continue
		}

		text := strings.TrimPrefix(strings.TrimPrefix(strings.TrimPrefix(path, "metadata."), "spec."), "containers."+component+".")
		switch {
		case strings.Contains("."+text, ".env."):
			text = strings.TrimSuffix(text, ".value")
		case !strings.HasPrefix(text, "annotations."):
			text += "=" + was[path]
		}
		all = append(all, text)
	}
	return all, nil
}

// valuesOf returns all values of a pod by their paths, such as spec.containers.etcd.image.
func valuesOf(pod *corev1.Pod) (map[string]string, error) {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(pod)
	values := map[string]string{}
	for name, value := range fields {
		addValues(values, name, value)
	}
	return values, err
}

// addValues adds a value, or all values below it.
func addValues(values map[string]string, path string, value any) {
	switch v := value.(type) {
	case nil:
	case map[string]any:
		for name, field := range v {
			addValues(values, path+"."+name, field)
		}
	case []any:
		for i, item := range v {
			key := fmt.Sprint(i)
			if fields, ok := item.(map[string]any); ok {
				key, item = keyOf(fields, key)
			}
			addValues(values, path+"."+key, item)
		}
	default:
		values[path] = fmt.Sprint(v)
	}
}

// keyOf returns the value that identifies an item of a list regardless of its position, and the item's other fields.
func keyOf(item map[string]any, position string) (key string, rest any) {
	for _, name := range []string{"mountPath", "name"} {
		if key, ok := item[name].(string); ok {
			delete(item, name)
			if len(item) == 0 {
				return key, "" // such as a variable without a value
			}
			return key, item
		}
	}
	return position, item
}
