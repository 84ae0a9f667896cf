package snapshotx

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// pipeTimeout limits the wait for a password on standard input, because jobs often inherit a pipe that stays open and
// empty.
const pipeTimeout = 5 * time.Second

// askPassword reads a password from the terminal without showing it. Without a terminal, it reads the first line of
// standard input, as etcdctl does.
func askPassword(ctx context.Context, streams Streams, user string) (string, error) {
	in, ok := streams.In.(*os.File)
	if !ok || !output.IsTerminal(in) {
		return pipedPassword(ctx, streams.In)
	}

	fmt.Fprintf(streams.ErrOut, "Password of %s: ", output.Clean(user))
	password, err := term.ReadPassword(int(in.Fd()))
	fmt.Fprintln(streams.ErrOut)
	if err != nil {
		return "", fmt.Errorf("read password: %w", err)
	}
	return string(password), nil
}

// pipedPassword returns the first line of in, which may be nil.
func pipedPassword(ctx context.Context, in io.Reader) (string, error) {
	missing := exitcode.Usage(output.WithHint(errors.New("--user without a password, and no terminal to ask for it"), "set ETCDCTL_PASSWORD"))
	if in == nil {
		return "", missing
	}

	limited, cancel := context.WithTimeout(ctx, pipeTimeout)
	defer cancel()
	line, readErr := bufio.NewReader(snapshot.Interruptible(limited, in)).ReadSlice('\n') // at most 4096 bytes
	if err := ctx.Err(); err != nil {
		return "", err
	}
	if readErr != nil && !errors.Is(readErr, io.EOF) {
		return "", missing
	}

	password := strings.TrimRight(string(line), "\r\n")
	if password == "" {
		return "", missing
	}
	return password, nil
}
