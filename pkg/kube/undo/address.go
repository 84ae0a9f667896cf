package undo

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// isTaken ends the note for an address or a port that a Service cannot get back.
const isTaken = " is taken now: the Service gets a new one, so clients that use the old one reach the wrong Service or none"

// dropAddress removes the address or the ports from a Service that the API server has refused with err. They
// are in use, or belong to the range of another cluster. dropAddress returns a note for each.
func dropAddress(o *unstructured.Unstructured, err error) (notes []string) {
	spec, _ := o.Object["spec"].(map[string]any)
	if groupKind(o) != "Service" {
		return nil
	}

	drop := func(from map[string]any, field string) {
		if value, found := from[field]; found {
			notes = append(notes, fmt.Sprint("its ", field, " ", value, isTaken))
			delete(from, field)
		}
	}

	for _, cause := range causesOf(err) {
		ports, _ := spec["ports"].([]any)
		var n int
		_, noPort := fmt.Sscanf(cause.Field, "spec.ports[%d].nodePort", &n)
		taken := strings.Contains(cause.Message, "already allocated") || strings.Contains(cause.Message, "not in the valid range")
		switch {
		case !taken:
		case strings.Contains(strings.ToLower(cause.Field), "clusterip"):
			drop(spec, "clusterIP")
			delete(spec, "clusterIPs")
		case strings.Contains(cause.Message, "HealthCheck NodePort"): // this cause has no field
			drop(spec, "healthCheckNodePort")
		case noPort == nil && n >= 0 && n < len(ports):
			port, _ := ports[n].(map[string]any)
			drop(port, "nodePort")
		}
	}

	return notes
}

// forgetAddress removes the notes of dropAddress, because an address that is in use during the dry run may be free
// later.
func (i *Item) forgetAddress() {
	i.Notes = slices.DeleteFunc(i.Notes, func(note string) bool { return slices.Contains(i.taken, note) })
	i.taken = nil
}

func dropFields(o *unstructured.Unstructured, fields ...string) {
	for _, field := range fields {
		unstructured.RemoveNestedField(o.Object, "spec", field)
	}
}
