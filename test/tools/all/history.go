package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Outcomes of tests and parts.
const (
	passed      = "passed"
	failed      = "FAILED"
	skipped     = "SKIPPED"
	timedOut    = "TIMED OUT"
	interrupted = "interrupted"
	notRun      = "not run"
)

// attempt is one run of a part. It is stored as a JSON file, next to its log.
type attempt struct {
	Commit  string
	Started time.Time
	Took    time.Duration     // without the script that runs before the tests
	Results map[string]result // by part.id, for each test that the attempt was to run

	path string // of both files, without the extension
}

// failures returns the directory in which tests save the files of their failing cases.
func (a *attempt) failures() string { return a.path + ".failures" }

// result is the result of a top-level test.
type result struct {
	Outcome                 string
	Passed, Failed, Skipped int // the test and its subtests
}

// workTree is the state of a git work tree.
type workTree struct {
	commit, tree string
	changes      string // the output of git status; "" if the work tree is clean
}

func inspect(ctx context.Context, root string) (w workTree, err error) {
	head, err := output(ctx, root, "git", "log", "-1", "--no-show-signature", "--format=%h %T")
	if err != nil {
		return w, err
	}
	w.commit, w.tree, _ = strings.Cut(head, " ")
	w.changes, err = output(ctx, root, "git", "--no-optional-locks", "status", "--porcelain", "--untracked-files=normal")
	return w, err
}

// history contains the attempts that count for a work tree.
type history struct {
	root     string
	work     workTree   // at the start
	dir      string     // for new attempts
	attempts []*attempt // oldest first
}

// openHistory reads the attempts for the tree of HEAD, and for the trees from the commit since on. Each tree has a
// directory below state. No stored attempts count for a work tree with changes.
func openHistory(ctx context.Context, root, state, since string) (*history, error) {
	work, err := inspect(ctx, root)
	if err != nil {
		return nil, err
	}
	h := &history{root: root, work: work, dir: filepath.Join(state, work.tree)}
	if work.changes != "" {
		h.dir = filepath.Join(state, "uncommitted")
		return h, nil
	}
	trees := []string{work.tree}
	if since != "" {
		// The suffix ^@ names the parents of a commit.
		more, err := output(ctx, root, "git", "log", "--no-show-signature", "--format=%T", "HEAD", since, "--not", since+"^@", "--")
		if err != nil {
			return nil, fmt.Errorf("-since %s: %w", since, err)
		}
		trees = slices.Compact(slices.Sorted(strings.FieldsSeq(more + " " + work.tree)))
	}
	for _, tree := range trees {
		if err := h.read(filepath.Join(state, tree)); err != nil {
			return nil, err
		}
	}
	slices.SortFunc(h.attempts, func(a, b *attempt) int { return a.Started.Compare(b.Started) })
	return h, nil
}

// read adds the attempts in a directory, which may be missing.
func (h *history) read(dir string) error {
	files, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	for _, file := range files {
		path, is := strings.CutSuffix(filepath.Join(dir, file.Name()), ".json")
		if !is {
			continue
		}
		a := &attempt{path: path}
		text, err := os.ReadFile(path + ".json")
		if err == nil {
			err = json.Unmarshal(text, a)
		}
		if err != nil {
			return fmt.Errorf("read %s.json: %w; delete the file to run its tests again", path, err)
		}
		h.attempts = append(h.attempts, a)
	}
	return nil
}

// last returns the newest result of a test, and its attempt. The attempt is nil if the test has not run.
func (h *history) last(id string) (result, *attempt) {
	for _, a := range slices.Backward(h.attempts) {
		if r, ok := a.Results[id]; ok {
			return r, a
		}
	}
	return result{Outcome: notRun}, nil
}

// pending returns the tests of a part that have not passed.
func (h *history) pending(p part) []test {
	return slices.DeleteFunc(slices.Clone(p.tests), func(t test) bool {
		r, _ := h.last(p.id(t))
		return r.Outcome == passed
	})
}

// begin adds an attempt to run tests of a part, and creates its log.
func (h *history) begin(p part, tests []test) (*attempt, *os.File, error) {
	a := &attempt{Commit: h.work.commit, Started: time.Now(), Results: map[string]result{}}
	for _, t := range tests {
		a.Results[p.id(t)] = result{Outcome: interrupted} // the result that remains if this program is killed
	}
	if h.work.changes != "" {
		a.Commit += "+changes"
	}
	if err := os.MkdirAll(h.dir, 0o755); err != nil {
		return nil, nil, err
	}
	log, err := os.CreateTemp(h.dir, p.name+".*.log")
	if err != nil {
		return nil, nil, err
	}
	a.path = strings.TrimSuffix(log.Name(), ".log")
	h.attempts = append(h.attempts, a)
	return a, log, log.Chmod(0o644) // the tests run as root, and another user may collect the logs
}

var errChanged = errors.New("the work tree has changed while the tests ran, so the latest results are not remembered")

// save stores an attempt, unless the work tree differs from the commit.
func (h *history) save(ctx context.Context, a *attempt) error {
	if h.work.changes != "" {
		return nil
	}
	now, err := inspect(context.WithoutCancel(ctx), h.root) // results are also saved after an interruption
	if err != nil {
		return err
	}
	if now.tree != h.work.tree || now.changes != "" {
		return fmt.Errorf("%w: HEAD is %s\n%s", errChanged, now.commit, now.changes)
	}
	text, err := json.MarshalIndent(a, "", "\t")
	if err != nil {
		return err
	}
	if err := os.WriteFile(a.path+".part", text, 0o644); err != nil {
		return err
	}
	return os.Rename(a.path+".part", a.path+".json")
}
