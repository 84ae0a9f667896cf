// Package cli contains the flags and arguments that several commands have in common, and what they select: the format of
// the output, the API server, and the connections to the nodes.
//
// display*.go shows the progress of runs, on a terminal, as lines, or as JSON.
package cli
