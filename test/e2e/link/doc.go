// Package link tests the commands for a whole cluster over a link that drops. It takes the requests of each command from
// the command itself, so a new request needs no entry.
package link
