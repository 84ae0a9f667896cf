// Command tally runs go test, prints its usual output, and then the reasons for skipped tests and the command that runs
// them. Its last line has the number of tests with each result.
//
//	tally [-strict] go test ARGS...
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"syscall"
)

// Exit codes, besides those of go test.
const (
	failed   = 1
	badUsage = 2
)

func main() {
	syscall.Umask(0o022) // for the end-to-end tests, which do not import test/support/hermetic
	os.Exit(run(os.Args[1:], os.Stdout, os.Stderr))
}

// run runs the command, and returns its exit code.
func run(args []string, out, errOut io.Writer) int {
	flags := flag.NewFlagSet("tally", flag.ContinueOnError)
	flags.SetOutput(errOut)
	strict := flags.Bool("strict", false, "fail if a test is skipped, or if none has run")
	if flags.Parse(args) != nil || flags.Arg(1) != "test" {
		fmt.Fprintln(errOut, "usage: tally [-strict] go test ARGS...")
		return badUsage
	}
	r := &report{out: out, verbose: slices.ContainsFunc(flags.Args(), isVerbose)}
	code, err := goTest(flags.Args(), r, errOut)
	if err != nil {
		fmt.Fprintln(errOut, "tally:", err)
		code = failed
	}
	if *strict {
		for _, s := range r.skipped {
			fmt.Fprintf(out, "FAIL\t%s: %s was skipped: %s\n", s.pkg, s.test, s.reason)
			code = max(code, failed)
		}
	}
	if code == 0 && r.passed+len(r.skipped) == 0 {
		fmt.Fprintln(out, "\nNo test has run. Check the packages and -run, and that the tier has the build tag of the tests.")
		if *strict {
			code = failed
		}
	}
	printSkips(out, r.skipped, os.Geteuid() == 0)
	fmt.Fprintln(out, r.total(code))
	return code
}

func isVerbose(arg string) bool {
	return slices.Contains([]string{"-v", "--v", "-v=true", "-test.v", "-test.v=true"}, arg)
}

// goTest runs a command line of go test, passes its events to r, and returns its exit code.
func goTest(command []string, r *report, errOut io.Writer) (int, error) {
	cmd := exec.Command(command[0], append([]string{"test", "-json"}, command[2:]...)...)
	cmd.Stderr = errOut
	events, err := cmd.StdoutPipe()
	if err != nil {
		return 0, err
	}
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	defer forwardSignals(cmd.Process)()
	err = r.read(events)
	if waitErr := cmd.Wait(); cmd.ProcessState.ExitCode() < 0 { // a signal has ended it
		err = errors.Join(err, fmt.Errorf("go test: %w", waitErr))
	}
	return cmd.ProcessState.ExitCode(), err
}

// forwardSignals lets signals end p instead of this process, which can then print the output of unfinished tests.
func forwardSignals(p *os.Process) (stop func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM, syscall.SIGQUIT)
	go func() {
		for s := range signals {
			_ = p.Signal(s) // fails if it has exited
		}
	}()
	return func() {
		signal.Stop(signals)
		close(signals)
	}
}
