// Package outage tests recover with outages that it makes on real members of etcd. It runs the program as a process, and
// imports none of its code. See docs/dev/outages.md.
package outage
