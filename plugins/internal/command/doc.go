// Package command contains the code that the commands of both plugins share on top of cobra: for usage
// errors and the layout of help texts.
//
// sweep.go finds the temporary files of killed commands. Each command locks its temporary files, so a file
// without a lock is a leftover.
//
// manual*.go turns the pages in docs into help topics, which both programs print.
//
// buildinfo.go reads the version and commit that the Go toolchain has recorded in this binary.
package command
