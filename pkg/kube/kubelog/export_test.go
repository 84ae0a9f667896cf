package kubelog

import (
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Hurry shortens the interval at which a watch asks for new changes.
func (l *Log) Hurry() { l.pause = time.Millisecond }

// Manager calls manager.
func Manager(was, now []metav1.ManagedFieldsEntry, received time.Time) string {
	return manager(was, now, received)
}
