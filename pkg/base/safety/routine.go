package safety

import "slices"

// RoutineNotes contains the texts of such notes. All other notes are warnings.
type RoutineNotes struct {
	Always []string `json:"always,omitempty"`
	IfOwn  []string `json:"ifOwn,omitempty"` // only if the snapshot is known to be from this cluster
}

// Warnings returns the other notes. own is true if the snapshot is known to be from this cluster.
func (n RoutineNotes) Warnings(notes []string, own bool) []string {
	return slices.DeleteFunc(slices.Clone(notes), func(note string) bool {
		return slices.Contains(n.Always, note) || own && slices.Contains(n.IfOwn, note)
	})
}
