//go:build e2e

package e2e

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
)

// The steps of each test in this file share a cluster. A step also runs alone, and leaves the cluster healthy. Only the
// last one may leave changes that would disturb another step.

// TestObjects reads and restores single objects.
func TestObjects(t *testing.T) {
	s := setUp(t, lab.Options{})
	step(t, "common kinds", s.testCommonKinds)
	step(t, "every kind", s.testEveryKind) // leaves an APIService without a server
}

// TestPreparations prepares a cluster for disasters.
func TestPreparations(t *testing.T) {
	s := setUp(t, lab.Options{})
	step(t, "archive jobs", s.testArchiveJobs)
	step(t, "keep-pki", s.testKeepPKI)
	step(t, "ready", s.testReady) // leaves an archiver without its store
}

// TestObstacles restores a node on which something is wrong.
func TestObstacles(t *testing.T) {
	s := setUp(t, lab.Options{})
	step(t, "broken image", s.testBrokenImage) // first, because it also edits the manifests of earlier runs
	step(t, "refusals", s.testRefusals)
	step(t, "data lost", s.testDataLost)
	step(t, "webhook in the snapshot", s.testWebhookInSnapshot) // leaves the webhook
}
