// Package output is the user's terminal: streams, formats, progress and questions.
//
// It prints results in the four formats of etcdctl's --write-out, and errors with their hints.
// It removes control characters from everything that it prints.
//
// streams*.go passes the standard streams of a process as a value, so that callers and tests can
// replace them.
//
// progress*.go shows the progress of long operations: as a bar on a terminal, as regular lines in other
// output, or as JSON for programs.
//
// prompt*.go asks the user for confirmations and passwords.
//
// page*.go lays out text for a console of 80 columns.
package output
