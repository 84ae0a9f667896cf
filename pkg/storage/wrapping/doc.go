// Package wrapping recognizes by its content what has happened to a snapshot on its way, and returns the original.
//
// Compression and base64 are decoded. Removing text, padding or carriage returns is a guess, so the result is only accepted
// if the snapshot's SHA-256 confirms it. For other formats, the error has the command that unpacks the file.
package wrapping
