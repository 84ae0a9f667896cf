package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"
)

// runPart runs the tests of a part that have not passed. A failed test is not an error: h contains the results.
func runPart(ctx context.Context, p part, h *history, out io.Writer) error {
	pending := h.pending(p)
	a, log, err := h.begin(p, pending)
	if err != nil {
		return err
	}
	defer log.Close()
	fmt.Fprintf(out, "%s  %s: %d of %d tests, log in %s\n", a.Started.Format(time.TimeOnly), p.name, len(pending), len(p.tests), log.Name())
	unfinished := failed
	if err := runScript(ctx, h.root, p.before, log); err == nil {
		unfinished = runTests(ctx, p, pending, h, a, log)
	} else {
		fmt.Fprintf(out, "          %s: %v\n", p.before, err)
	}
	if ctx.Err() != nil {
		unfinished = interrupted
	}
	for id, r := range a.Results {
		if r.Outcome == interrupted {
			r.Outcome = unfinished
			a.Results[id] = r
		}
	}
	err = h.save(ctx, a)
	if err != nil {
		h.attempts = h.attempts[:len(h.attempts)-1] // the table must not show results that do not count
	}
	if afterErr := runScript(context.WithoutCancel(ctx), h.root, p.after, log); afterErr != nil {
		err = errors.Join(err, fmt.Errorf("clean up after %s: %w; see %s", p.name, afterErr, log.Name()))
	}
	r := summarize(p, h)
	fmt.Fprintf(out, "%s  %s: %s\n", time.Now().Format(time.TimeOnly), p.name, r.Outcome)
	return errors.Join(err, context.Cause(ctx))
}

// runScript runs a shell script in root.
func runScript(ctx context.Context, root, script string, log *os.File) error {
	if script == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = root, append(os.Environ(), environment()...), log, log
	return execute(ctx, cmd)
}

// runTests runs tests within the limit of their part, and records their results in a. It returns the outcome for the
// tests that have not ended.
func runTests(ctx context.Context, p part, tests []test, h *history, a *attempt, log *os.File) (unfinished string) {
	ctx, cancel := context.WithTimeout(ctx, p.limit)
	defer cancel()
	if err := os.Mkdir(a.failures(), 0o755); err != nil {
		fmt.Fprintln(log, err)
		return failed
	}
	defer func() { _ = os.Remove(a.failures()) }() // only succeeds if it is empty
	started := time.Now()
	r := newRecorder(p, tests, a, log)
	stop := r.saveRegularly(func() {
		a.Took = time.Since(started)
		if err := h.save(ctx, a); err != nil {
			cancel() // the last save, in runPart, reports the error
		}
	})
	root, _ := filepath.Abs(h.root) // git and go have just used the working directory
	for _, args := range p.commands(tests) {
		cmd := exec.Command("go", args...)
		cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = root, append(os.Environ(), p.env...), r, log
		cmd.Env = append(cmd.Env, "TEST_FAILURES="+a.failures(), "E2E_LOGS="+a.failures())
		if p.path != "" {
			cmd.Env = append(cmd.Env, "PATH="+filepath.Join(root, p.path)+string(filepath.ListSeparator)+os.Getenv("PATH"))
		}
		fmt.Fprintf(log, "$ %s go %q\n", strings.Join(p.env, " "), args)
		if err := execute(ctx, cmd); err != nil {
			fmt.Fprintf(log, "go test: %v\n", err)
		}
	}
	stop()
	a.Took = time.Since(started)
	switch {
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return timedOut
	case ctx.Err() != nil:
		return interrupted
	}
	return failed // the package did not compile, or another test has panicked
}

// commands returns the arguments of the go commands that run exactly these tests of the part. One command runs all
// complete packages, several at a time. Each other package has its own command, because packages would share -run.
func (p part) commands(tests []test) (commands [][]string) {
	common := slices.Concat([]string{"test", "-json", "-count=1", "-timeout=0", "-vet=off", "-tags", p.tag + "," + commonTag}, p.flags)
	if p.race {
		common = append(common, "-race")
	}
	var dirs, whole []string
	byDir := map[string][]test{}
	for _, t := range tests {
		if byDir[t.dir] == nil {
			dirs = append(dirs, t.dir)
		}
		byDir[t.dir] = append(byDir[t.dir], t)
	}
	for _, dir := range dirs {
		var run, skip []string
		for _, t := range byDir[dir] {
			run = append(run, t.pattern(t.only))
			for _, subtests := range t.except {
				skip = append(skip, t.pattern(subtests))
			}
		}
		if t := byDir[dir][0]; len(run) == t.siblings && t.only == "" && skip == nil {
			whole = append(whole, dir)
			continue
		}
		commands = append(commands, slices.Concat(common, []string{"-run", strings.Join(run, "|"), "-skip", strings.Join(skip, "|"), dir}))
	}
	if whole != nil {
		commands = append(commands, slices.Concat(common, whole))
	}
	return commands
}

// pattern returns the argument of -run or -skip for the subtests of an entry of part.split, or for the whole test.
func (t test) pattern(subtests string) string {
	if subtests == "" {
		return "^" + t.name + "$"
	}
	return "^" + t.name + "$/^" + strings.ReplaceAll(regexp.QuoteMeta(subtests), "/", "/^")
}
