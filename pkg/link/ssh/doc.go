// Package ssh runs this program on a host through the ssh client of this machine, with
// the user's configuration, agent, jump hosts and known host keys. It weakens none of
// these. It only asks questions through a Group.
//
// All commands on a host share one login, and all hosts share the login to their jump host: see link and master.
//
// askpass.go brings the questions of an ssh process to the process that has started it. ssh runs this program as its
// SSH_ASKPASS, which passes question and answer through a socket. So ssh needs no terminal, and does not receive Ctrl-C.
//
// sudostream.go hides the standard input and output of an agent from sudo, which can record them in its I/O log. It uses
// TLS 1.3 with temporary keys, so a record of both streams cannot be read later.
package ssh
