package undo

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// The functions in this file name the differences that an application notices although an object has its old content.

func isToken(o *unstructured.Unstructured) bool {
	return kubeobject.IsSecret(o) && text(o, "type") == string(corev1.SecretTypeServiceAccountToken)
}

// issuedTo returns what a controller has issued to an object, and may not issue again: the addresses of a load
// balancer, or a digest of a token. It returns "" if there is nothing.
func issuedTo(o *unstructured.Unstructured) string {
	at := func(path string) []string { return namesAt(o.Object, strings.Split(path, ".")) }
	switch groupKind(o) {
	case "Service", "Ingress.networking.k8s.io", "Ingress.extensions":
		return strings.Join(append(at("status.loadBalancer.ingress.ip"), at("status.loadBalancer.ingress.hostname")...), ", ")
	case "Gateway.gateway.networking.k8s.io":
		return strings.Join(at("status.addresses.value"), ", ")
	}
	if token := text(o, "data", corev1.ServiceAccountTokenKey); token != "" && isToken(o) {
		return fmt.Sprintf("%x", sha256.Sum256([]byte(token)))
	}
	return ""
}

// lossesOf returns notes about what an object of the snapshot loses if it is created again.
func lossesOf(o *unstructured.Unstructured) (notes []string) {
	add := func(applies bool, note string) {
		if applies {
			notes = append(notes, note)
		}
	}
	set := func(fields ...string) bool {
		value, _, _ := unstructured.NestedFieldNoCopy(o.Object, fields...)
		return value != nil
	}

	if issued := issuedTo(o); isToken(o) {
		add(true, "it gets a new token, and the old one is invalid: replace it in the clients that have a copy")
	} else {
		add(issued != "", "its load balancer had the address "+issued+", and may get another one: check DNS records and firewalls")
	}
	add(restarts(o), "it had not finished, and starts again")

	switch groupKind(o) {
	case "ServiceAccount":
		add(true, "it gets a new UID, so its old tokens are invalid, including those of running pods")
	case "Pod":
		add(set("spec", "ephemeralContainers"), "its ephemeral containers are not restored")
		add(set("status", "podIP"), "it may get a new IP address, and its emptyDir volumes are empty")
	case "CronJob.batch":
		add(set("status", "lastScheduleTime"), "it loses the time of its last run, and does not catch up on missed runs")
	case "StatefulSet.apps":
		add(text(o, "status", "currentRevision") != text(o, "status", "updateRevision"), "its rollout had not finished: all new pods get the newest template")
	case "ResourceClaim.resource.k8s.io":
		add(set("status", "allocation"), "it may get other devices")
	}
	return notes
}

// noteIssued adds notes about what an existing object has lost, and undo cannot give back.
func (i *Item) noteIssued() {
	now := issuedTo(i.live)
	switch {
	case i.isA("serviceaccounts") && i.deleted():
		i.note("it has a new UID, so its old tokens are invalid, including those of running pods")
	case i.issued == "" || i.issued == now:
	case i.isA("secrets"):
		i.note("it has a new token, and the old one is invalid: replace it in the clients that have a copy")
	default:
		i.note("its load balancer had the address " + i.issued + ", and has " + cmp.Or(now, "none") + " now")
	}
}
