// Package safety contains the rules of safety for hosts and for StatefulSets. Each is a function of reported facts.
// TestRules, in pkg/cluster/setrestore, gives each one to both.
//
// routine.go marks the notes of a plan that leave the user nothing to decide or to do. A plan shows them, but
// the question before a restore does not.
package safety
