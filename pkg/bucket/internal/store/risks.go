package store

import "context"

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
	// Credentials also finds out whether the credentials allow deleting. Set it for those of an archiver, which
	// other people can steal from its host, but not for those of an administrator.
	Credentials bool
}

// Examined is a bucket in a store whose settings can be read.
type Examined interface {
	Bucket
	// Examine returns all risks, and why others are not known. It never changes an object or a setting.
	Examine(ctx context.Context, e Examination) []Risk
}
