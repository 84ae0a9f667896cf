// Package nodeapi is the protocol between a workstation and the nodes. Each method of [Client] is a request, and
// each type with a method Job is a command that runs detached. The package also has the answers.
//
// A simple request has a name, and its input and answer are JSON. The command "node request" passes it to package
// nodeserver. Streams, jobs, and the dry runs of jobs are commands of their own.
//
// A workstation copies its own program to the nodes, so both sides have the same version. TestRequests in
// plugins/etcdrestore gives each request to the code that receives it.
//
// bucket*.go gives a workstation access to an archive in a directory of a node. Objects cross the link as they are
// stored, so the node needs no key.
//
// An archive has thousands of small objects, so one command on the node answers many requests. Each request and each
// answer is a line of JSON, followed by its data.
//
// runstate*.go is the model of a run: its state as a node reports it, and how it changes while the run
// is followed. Commands for one node and for a whole control plane use it.
package nodeapi
