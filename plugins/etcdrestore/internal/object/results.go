package object

// Results returns an empty result of each kind that these commands print.
func Results() map[string]any {
	return map[string]any{
		"Diff":              diffReport{},
		"EncryptionCheck":   encryptionReport{},
		"LogEntry":          logEntry{},
		"SnapshotObjects":   objectList{},
		"SnapshotResources": resourceList{},
		"Undo":              undoReport{},
	}
}
