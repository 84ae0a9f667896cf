package undo

import (
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// dropAddress removes the address or the ports from a Service that the API server has refused with err. They
// are in use, or belong to the range of another cluster. dropAddress reports whether it has removed
// anything.
func dropAddress(o *unstructured.Unstructured, err error) bool {
	if groupKind(o) != "Service" {
		return false
	}
	dropped := false
	for _, cause := range causesOf(err) {
		taken := strings.Contains(cause.Message, "already allocated") || strings.Contains(cause.Message, "not in the valid range")
		switch {
		case !taken:
		case strings.Contains(strings.ToLower(cause.Field), "clusterip"):
			dropped = dropFields(o, "clusterIP", "clusterIPs") || dropped
		case strings.Contains(cause.Message, "HealthCheck NodePort"): // this cause has no field
			dropped = dropFields(o, "healthCheckNodePort") || dropped
		case strings.Contains(cause.Field, "nodePort"):
			dropped = dropNodePorts(o) || dropped
		}
	}
	return dropped
}

func dropFields(o *unstructured.Unstructured, fields ...string) bool {
	spec, _ := o.Object["spec"].(map[string]any)
	before := len(spec)
	for _, f := range fields {
		delete(spec, f)
	}
	return len(spec) < before
}

func dropNodePorts(o *unstructured.Unstructured) (dropped bool) {
	spec, _ := o.Object["spec"].(map[string]any)
	ports, _ := spec["ports"].([]any)
	for _, p := range ports {
		if port, _ := p.(map[string]any); port["nodePort"] != nil {
			delete(port, "nodePort")
			dropped = true
		}
	}
	return dropped
}
