// Package badstates gives each kind of bad state to each command of both programs that reads or writes a state, and
// compares the exit codes with the tables in testdata. It runs a real etcd on a host with systemd and sshd, and a real
// API server. BADSTATES_PROGRAMS names a directory with another build of both programs.
package badstates
