// Command tenant contains the programs that run in the pods of an inhabited lab: an application that
// writes records, its client, and an operator.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	err := run(ctx, os.Args[1:])
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "tenant:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	switch {
	case len(args) >= 3 && args[0] == "write":
		return write(ctx, book{path: args[1], member: os.Getenv("HOSTNAME"), key: os.Getenv("KEY")}, args[2:])
	case len(args) >= 2 && args[0] == "ask":
		return ask(ctx, os.Stdout, args[1], args[2:])
	case len(args) == 1 && args[0] == "operate":
		return operate(ctx)
	}
	return errors.New("usage: tenant write FILE URL-OF-MEMBER... | ask URL-OF-SERVICE [RECEIPT...] | operate")
}
