// Package undosource contains the rules for the source of an undo, which are the same for Kubernetes objects and for
// plain keys.
package undosource

import (
	"os"
	"time"
)

// Live is the name of etcd's own history as a source.
const Live = "live"

// IsLive reports whether an argument is the word "live", and not a file of that name.
func IsLive(arg string) bool {
	_, err := os.Lstat(arg)
	return arg == Live && err != nil
}

// LongestPause is the longest time between two deletions that count as one. etcd does not record which command has deleted
// a key, but kubectl, Helm and scripts send their requests without a pause.
const LongestPause = 3 * time.Second
