package main

// exceptions returns what changes have removed, changed or added on purpose since the release: the
// reason, and what TestReleased reports for each.
func exceptions() map[string][]string {
	return map[string][]string{
		"restore warns of omitted members, also if the snapshot can be read only once": {
			"pkg/restore.Plan.OldMembers: new",
		},
	}
}
