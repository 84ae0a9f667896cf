package store

import (
	"context"
	"strings"
)

// RiskKind is the kind of a [Risk].
type RiskKind string

// The kinds of risks. Stores of every kind use the same ones.
const (
	RiskExpiry        RiskKind = "expiry"        // a rule of the store deletes objects because of their age, or objects are in cold storage
	RiskVersionExpiry RiskKind = "versionExpiry" // a rule removes overwritten and deleted objects before somebody notices the loss
	RiskNoVersions    RiskKind = "noVersions"    // the store does not keep overwritten and deleted objects
	RiskNoRetention   RiskKind = "noRetention"   // administrators of the store can delete objects permanently at any time
	RiskMayDelete     RiskKind = "mayDelete"     // the credentials allow deleting objects permanently
)

// NoticeDays is how long a loss may stay unnoticed. Stores should keep deleted objects for at least as long. Versions
// that expire earlier are reported as a risk.
const NoticeDays = 30

// Risk is a setting of a store with which the objects can be lost, or one that could not be read.
type Risk struct {
	Kind    RiskKind `json:"kind"`              // expiry, versionExpiry, noVersions, noRetention or mayDelete
	Text    string   `json:"text,omitempty"`    // what can happen; absent if it is not known whether there is this risk
	Fix     string   `json:"fix,omitempty"`     // command that changes the setting
	Unknown string   `json:"unknown,omitempty"` // why it is not known whether there is this risk
}

// Examination selects what to examine.
type Examination struct {
	// Names are the objects and folders that must not be lost. The names of folders end in a slash. The
	// folder with the newest objects comes last.
	Names []string
	// Credentials also finds out whether the credentials allow deleting. Set it for an archiver, whose credentials
	// can be stolen from its host, but not for an administrator.
	Credentials bool
}

// RuleSelects reports whether a lifecycle rule with a prefix selects one of the names below root, or objects in it if
// it is a folder.
func RuleSelects(prefix, root string, names []string) bool {
	for _, name := range names {
		path := root + name
		insideFolder := strings.HasSuffix(path, "/") && strings.HasPrefix(prefix, path)
		if strings.HasPrefix(path, prefix) || insideFolder {
			return true
		}
	}
	return false
}

// Examined is a bucket in a store whose settings can be read.
type Examined interface {
	Bucket
	// Examine returns all risks, and the reason for each setting that it cannot read. It never changes
	// an object or a setting.
	Examine(ctx context.Context, e Examination) []Risk
}
