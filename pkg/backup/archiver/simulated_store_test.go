package archiver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"iter"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing/iotest"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// simulatedStore is an S3 bucket or a directory in memory.
type simulatedStore struct {
	world     *world
	objects   map[string]object
	other     map[string]object // objects of another directory that can be mounted instead
	directory bool
	faults    bool  // some requests fail, before or after the object was stored
	failure   error // the error for all requests until the time in until
	until     time.Time
}

type object struct {
	text []byte
	at   time.Time
}

// down returns the current error of the store, or nil.
func (s *simulatedStore) down() error {
	if s.until.After(s.world.now) {
		return s.failure
	}
	return nil
}

var errStore = errors.New("the store does not answer")

// hasArchive reports whether there is an archive.
func (s *simulatedStore) hasArchive() bool {
	for name := range s.objects {
		if strings.HasSuffix(name, "/base") {
			return true
		}
	}
	return false
}

// simulatedBucket is the store for one process.
type simulatedBucket struct {
	*simulatedStore
	perfect bool // no request fails

	mu    sync.Mutex
	known string // name of an object that it has stored or read; if it is missing later, another directory is mounted
}

func (b *simulatedBucket) URL() string { return "sim" }

func (b *simulatedBucket) know(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.known = max(b.known, name) // independent of the order in which objects are read
}

// anyName finds the random part of a name.
var anyName = regexp.MustCompile(`-[A-Z2-7]{8}`)

// trouble returns the error for reading an object now, or nil. It depends only on the name and the time,
// because objects can be read at the same time, in any order.
func (b *simulatedBucket) trouble(name string) error {
	if b.perfect || b.down() == nil && !b.faults {
		return nil
	}
	if err := b.down(); err != nil {
		return err
	}
	h := fnv.New32a()
	fmt.Fprint(h, b.world.now, anyName.ReplaceAllString(name, ""))
	if h.Sum32()%100 == 0 {
		return errStore
	}
	return nil
}

func (b *simulatedBucket) Put(ctx context.Context, name string, body io.ReaderAt, size int64) error {
	random := b.world.random
	if err := errors.Join(b.down(), ctx.Err()); err != nil {
		return err
	}
	if _, there := b.objects[b.known]; b.directory && b.known != "" && !there {
		return fmt.Errorf("%w: %s", bucket.ErrGone, b.known)
	}
	if b.faults && random.IntN(10) == 0 {
		return errStore
	}
	text, err := io.ReadAll(io.NewSectionReader(body, 0, size))
	if err != nil {
		return err
	}
	if old, there := b.objects[name]; there && !bytes.Equal(old.text, text) {
		return fmt.Errorf("%w %w: %s", bucket.ErrExists, bucket.ErrDiffers, name)
	} else if there {
		return fmt.Errorf("%w: %s", bucket.ErrExists, name)
	}
	b.objects[name], b.known = object{text, b.world.now}, name
	if b.faults && random.IntN(10) == 0 {
		return errStore
	}
	return nil
}

func (b *simulatedBucket) Get(_ context.Context, name string) (io.ReadCloser, error) {
	o, there := b.objects[name]
	err := b.trouble(name)
	switch {
	case err != nil && len(name)%2 == 0: // return half of the object first
		return io.NopCloser(io.MultiReader(bytes.NewReader(o.text[:len(o.text)/2]), iotest.ErrReader(err))), nil
	case err != nil:
		return nil, err
	case !there:
		return nil, fmt.Errorf("%w: %s", bucket.ErrNotFound, name)
	}
	b.know(name)
	return io.NopCloser(bytes.NewReader(o.text)), nil
}

func (b *simulatedBucket) List(_ context.Context, folder, after string) iter.Seq2[bucket.Entry, error] {
	return func(yield func(bucket.Entry, error) bool) {
		if folder == "" {
			b.mu.Lock()
			b.known = "" // accept the directory that is mounted now
			b.mu.Unlock()
		}
		last := ""
		for _, name := range slices.Sorted(maps.Keys(b.objects)) {
			rest, below := strings.CutPrefix(name, folder)
			if !below {
				continue
			}
			e := bucket.Entry{Name: name, Size: int64(len(b.objects[name].text))}
			if i := strings.IndexByte(rest, '/'); i >= 0 {
				e = bucket.Entry{Name: folder + rest[:i+1]}
			}
			if e.Name <= after || e.Name == last {
				continue
			}
			last = e.Name
			if !yield(e, nil) {
				return
			}
		}
		if err := b.trouble(folder); err != nil {
			yield(bucket.Entry{}, err)
		}
	}
}

func (b *simulatedBucket) Delete(_ context.Context, name string) error {
	b.mu.Lock() // prune deletes several objects at the same time
	defer b.mu.Unlock()
	delete(b.objects, name)
	return nil
}
