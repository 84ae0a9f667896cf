// Package task controls how work runs: how it waits, how it runs in parallel, with which priority, and how it ends.
//
// wait.go provides waits and readers that end with their context.
//
// parallel.go runs the iterations of a loop at the same time.
//
// clock.go has time limits that do not count the time in which the user answers a question. A request needs them,
// because a login after a drop can ask for a one-time code.
//
// urgent.go marks work that an outage waits for. Such work does not lower its priority.
//
// priority*.go keeps background work, such as copying a snapshot to the nodes and unpacking it there,
// from slowing down the cluster: it lowers the CPU priority of this process, and removes files from the page
// cache that are not needed again. It also reads files into the page cache before urgent work needs them.
//
// signals.go lets a program remove its temporary files before a signal ends it.
package task
