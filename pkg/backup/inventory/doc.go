// Package inventory knows which backups a cluster has, where they are, and how fast they grow.
//
// archiver*.go contains the status that a running archiver reports over HTTP. The kubelet requests
// it to check whether the pod is ready, and this program to check the node.
//
// growth.go estimates how fast an archive grows, from its newest snapshot and its recent changes.
//
// backups*.go finds the backups that a node writes into a directory: with the cron job of the manual, or with an
// archiver. It reads the script of the job, and never runs it. backups_choice.go has the rule that chooses among the
// archives of several nodes.
//
// directory*.go checks on a node whether a directory is a safe place for an archive, and creates it. With marks, several
// nodes find out whether they share it. disk_record.go recognizes an unmounted disk by the record of an archiver.
package inventory
