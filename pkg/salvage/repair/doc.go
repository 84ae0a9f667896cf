// Package repair rebuilds a damaged database from its remaining pages and from the log. It never writes to its inputs.
//
// bbolt never changes a page in place, and etcd never changes a record. So free pages hold earlier roots, and copies
// of records. The package works in these steps:
//
//  1. It scans all pages (scan.go), and finds the roots (root.go) and malformed objects (objects.go).
//  2. It reads the log, and finds anchors: records whose entry is known (log.go).
//  3. It follows the tree of a root. A page that does not fit is a hole, which other trees may fill (tree.go) or
//     contradict (copies.go).
//  4. It keeps the records up to an anchor before the first hole, with the leases of that moment (plan.go, lease.go).
//  5. The caller replays the log on them, and the result must have every later record in the file (result.go).
//
// If no root passes these steps, the package guesses (orphans.go, guess.go, guesser.go), and describes the
// loss (loss.go).
//
// A restore can leave a database next to the log of another history (origin.go), and leaves of that history in
// its free pages (stray.go).
package repair
