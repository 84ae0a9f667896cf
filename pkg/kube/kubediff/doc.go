// Package kubediff compares the Kubernetes objects of a snapshot with another state of the cluster. It shows
// which objects a restore of the snapshot would bring back, remove and change.
//
// Most objects are the same in both states, and their values are not read. If a key has the same revisions
// in both states, it has the same value, because etcd never writes two values at one revision. For all other
// keys, the stored values are compared first. Objects are only decoded if these differ, and if the caller
// needs the differences.
//
// keys*.go compares a snapshot with an etcd on another machine, without sending their objects.
//
// The side with the snapshot divides its keys into ranges, and sends a checksum of the keys and values in each range. The side
// with etcd answers with the keys of the ranges that differ, and a checksum for each. Where the content of a changed object decides about noise or
// warnings, it adds an Essence. Any other object counts as changed if it has another checksum.
// Revisions would not show that, because they repeat after a restore without a revision bump.
//
// nested.go helps to walk through decoded JSON in time and memory that are proportional to its size. An API server
// accepts objects with 10,000 levels, so a walk must not do work at each level for all levels above or below it.
package kubediff
