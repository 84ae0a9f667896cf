// Package boltfile reads bbolt databases that may be damaged.
//
// bbolt maps its file and follows the pointers in it. On a damaged file it panics or faults, and it reads
// every page before it can write. This package checks every page ID, count, offset and length against the
// bounds of the file before it uses them. So any input results in elements or a [Damage], never in a panic.
// It needs one bit of memory per page, and keeps only a small part of the mapping resident, whatever the
// size of the file.
//
// This is the layout, from bbolt's internal/common/page.go, meta.go, inode.go and bucket.go. All integers
// are in the byte order of the machine that wrote the file, which is little endian for all platforms of etcd:
//
//	page    id u64 | flags u16 | count u16 | overflow u32 | elements | data
//	        one page and its overflow pages, each with the page size in the meta page
//	meta    magic u32 | version u32 | page size u32 | flags u32 | root u64 |
//	        sequence u64 | freelist u64 | high water mark u64 | txid u64 |
//	        FNV-64a of the 56 bytes before; pages 0 and 1: the valid one with
//	        the higher txid is the current one
//	branch  pos u32 | key size u32 | child page u64; pos is relative to the element
//	leaf    flags u32 | pos u32 | key size u32 | value size u32; flag 1: the
//	        value is a bucket: root u64 | sequence u64 | a page, if root is 0
package boltfile
