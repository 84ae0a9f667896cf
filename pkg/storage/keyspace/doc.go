// Package keyspace is a read-only MVCC view of a database: its revisions, what is live at one of them, and
// the HashKV that a server would report.
//
// It follows the rules in etcd's server/storage/mvcc (kvstore.go, hash.go, key_index.go), but needs no index
// in memory.
//
// keyset.go counts distinct keys with at most 16 bytes of memory per key, regardless of the length of
// the keys.
//
// It uses 88 bits of a 128-bit hash of each key: 8 bits select a table, 80 are stored. With ten million keys,
// the probability that two of them are taken for the same key is below 10^-12. The hash has a random seed, so
// that an attacker cannot choose keys that collide.
package keyspace
