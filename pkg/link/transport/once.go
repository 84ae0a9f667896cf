package transport

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
)

// Once identifies the attempts of one request. The zero value is a request that a node carries out each time.
type Once struct {
	ID string
	// Outlives lets the command run to its end if the link drops. Its standard input has no data: the workstation ends
	// it to stop the command.
	Outlives bool
}

// NewOnce returns a request with a new ID.
func NewOnce() Once { return Once{ID: rand.Text()} }

type onceKey struct{}

// WithOnce returns a context for the attempts of a request.
func WithOnce(ctx context.Context, r Once) context.Context {
	return context.WithValue(ctx, onceKey{}, r)
}

// OnceOf returns the request in a context, or the zero value.
func OnceOf(ctx context.Context) Once {
	r, _ := ctx.Value(onceKey{}).(Once)
	return r
}

// OnceAnswer is the result of a command. It must not contain secrets.
type OnceAnswer struct {
	Code           int
	Stdout, Stderr []byte
}

const (
	suffix = ".answer"
	// maxAge is how long an answer stays, if no sweep removes it. It exceeds the time limit of any request.
	maxAge = 24 * time.Hour
)

// Do returns the answer that an earlier attempt has stored in dir, and waits if that attempt still runs. Without an
// answer, it calls run. It also does so if dir is not usable, because a request may be meant to free a full disk.
func (r Once) Do(ctx context.Context, dir string, run func() OnceAnswer) (OnceAnswer, error) {
	removeOld(dir)

	file, err := lock(ctx, filepath.Join(dir, filepath.Base(r.ID)+suffix))
	if errors.Is(err, fileutil.ErrLocked) {
		return OnceAnswer{}, ctx.Err()
	} else if err != nil {
		return run(), nil
	}
	defer file.Close()

	var a OnceAnswer
	if json.NewDecoder(file).Decode(&a) == nil {
		return a, nil
	}

	a = run()
	if interrupted := a.Code != 0 && ctx.Err() != nil; !interrupted {
		_ = json.NewEncoder(io.NewOffsetWriter(file, 0)).Encode(a) // without it, the next attempt runs the command
	}
	return a, nil
}

// lock opens and locks a file. It returns fileutil.ErrLocked if ctx ends first.
func lock(ctx context.Context, path string) (*fileutil.LockedFile, error) {
	for {
		file, err := fileutil.TryLockFile(path, os.O_RDWR|os.O_CREATE, 0o600)
		if !errors.Is(err, fileutil.ErrLocked) || ctx.Err() != nil {
			return file, err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

// removeOld removes the answers above maxAge. It ignores errors, because the files are small.
func removeOld(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && strings.HasSuffix(e.Name(), suffix) && time.Since(info.ModTime()) > maxAge {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}
