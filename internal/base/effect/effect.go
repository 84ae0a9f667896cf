// Package effect names what a step of the advice does, so that a program can carry it out without reading its command.
package effect

// Effect is the meaning of a step.
type Effect int

// The effects.
const (
	Other         Effect = iota // only the user can carry out the command
	StartsKubelet               // of the step's node
	StopsEtcd                   // which has locked its data, and does not serve
	StopsRestarts               // of a crash-looping etcd, which could overwrite what a repair needs
	Restores                    // it gets the data for a restore, or plans that restore
	LastResort                  // the note with the condition for a restore
	FreesSpace                  // in the database: a compaction, a defragmentation, or the end of the alarm
	KeepsCopy                   // it saves newer data that a rejoin would only keep as files on the node
	GivesUp                     // a rejoin that replaces the only copy of some keys, so only the user may start it
)
