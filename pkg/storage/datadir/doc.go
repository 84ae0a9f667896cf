// Package datadir reads and writes the data directory of an etcd member, except for its database, called db,
// which is a bbolt file.
//
//	<data dir>/member/snap/db                          the db
//	<data dir>/member/snap/<term>-<index>.snap         raft snapshot, no user data
//	<data dir>/member/snap/<index>.snap.db             a db received from the leader
//	<data dir>/member/wal/<seq>-<index>.wal            the log, in segments
//
// Terms, indexes and sequence numbers are 16 hexadecimal digits.
//
// # The log
//
// A segment is a sequence of frames:
//
//	length   8 bytes, little endian: the record's length in the low 56 bits;
//	         if there is padding, the top byte is 0x80 | bytes of padding
//	record   walpb.Record{type, crc, data}
//	padding  zeros up to a multiple of 8, so that no length is ever split
//	         between two sectors
//
// A length of zero ends the segment: etcd allocates 64 MB, and writes the records from the beginning. The crc
// of a record is the CRC-32 (Castagnoli) of the data of all records so far, in all segments. Each segment
// starts with a record that contains the crc of the previous segment. The metadata follows, which contains the
// IDs of the member and of the cluster.
//
// Indexes of entries can decrease: if a new leader replaces entries that were never committed, the log
// continues with a lower index and a higher term. This entry makes all earlier entries with the same or a
// higher index invalid.
//
// A snapshot from the leader replaces all earlier entries. etcd 3.4 and 3.5 can write its record after the
// first entries that continue it. A [Reader] returns the records in the order of the files.
//
// # Writing
//
// [EncodeWAL] and [EncodeSnap] return the files of a new member that only knows the members of its cluster.
// They do not write files. The caller must write them so that after a crash there are all files or none.
// [Bar] helps if the log and the db are in different directories, which can only be moved one after the
// other.
//
// # Reading
//
// [Open] finds the parts of a data directory, and returns an error if a running etcd uses it. [NewReader]
// reads the log record by record, and [ReadInfo] summarizes it. Reading never changes, creates or locks a
// file in the data directory, except that it takes a shared lock on the db, to detect a running etcd.
//
// memberdir.go finds etcd's files below a path that a user has given. That path is a data directory, or its
// subdirectory "member", which may have been copied under another name.
//
// request*.go decodes the requests in the logs of etcd 3.4 to 3.7.
package datadir
