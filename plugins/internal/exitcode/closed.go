package exitcode

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// OutputClosed is what a shell reports for a program that SIGPIPE has ended, as in a pipe to head. The programs exit
// with it, and print no error, if IsOutputClosed is true.
const OutputClosed = 141

// IsOutputClosed reports whether a command has failed because no process reads its standard output any more. It is false
// for a command that has changed something, whose code is NeedsPerson.
func IsOutputClosed(code Code, err error) bool {
	var write *fs.PathError
	return code == Failed && errors.As(err, &write) && write.Path == os.Stdout.Name() && errors.Is(write, syscall.EPIPE)
}
