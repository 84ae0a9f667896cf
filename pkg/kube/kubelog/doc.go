// Package kubelog reads the history of a cluster's objects from its archive: which objects were created,
// changed and deleted, when, by which program, and in which fields.
//
// It first copies the changes of the requested period to a file on the local disk, except for objects that
// were not requested. Only then it knows for which objects the previous version is missing. It searches for
// these versions in earlier changes, the newest first, and finally in the snapshot before these changes. In
// memory, it stores the keys that have changed, but no values.
package kubelog
