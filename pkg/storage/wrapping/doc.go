// Package wrapping recognizes by its content what has happened to a snapshot on its way, and returns the original.
//
// Compression and base64 are decoded. Removing text, padding or carriage returns is a guess, so the result is only accepted
// if the snapshot's SHA-256 confirms it. For other formats, the error has the command that unpacks the file.
//
// unpacked*.go keeps the temporary copy of the snapshot that a command has decompressed last, so that its later steps
// need not decompress it again. It keeps only one, because a command may read many large files.
//
// sums.go passes the SHA-256 of a snapshot from the step that has computed it to later steps, because one hash takes
// seconds. With a context that does not come from WithSumNotes, each step computes its own. Staging always does.
package wrapping
