package archive_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
)

// memory is a bucket that keeps all versions of its objects, and is quick to copy.
type memory struct {
	mu      sync.Mutex
	objects map[string][]memoryVersion // the oldest first
	clock   time.Time
	soft    bool // earlier versions can only be read after Undelete
	locked  bool // Delete is refused
	tags    bool // versions with the same content have the same tag

	cost    cost
	changes int // if positive, the change with this number fails, and all after it
}

type memoryVersion struct {
	content           []byte
	written           time.Time
	deletion, deleted bool // it stands for a deletion; it is soft-deleted
}

// cost counts what was asked of a store.
type cost struct{ requests, entries, bytes int }

func (m *memory) count(entries, bytes int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.cost = cost{m.cost.requests + 1, m.cost.entries + entries, m.cost.bytes + bytes}
}

var errInterrupted = errors.New("interrupted")

// change returns an error after the test has interrupted the work.
func (m *memory) change() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.changes == 1 {
		return errInterrupted
	}
	m.changes = max(0, m.changes-1)
	return nil
}

// withoutVersions hides the methods for versions.
type withoutVersions struct{ bucket.Bucket }

func (m *memory) clone() *memory {
	other := &memory{objects: map[string][]memoryVersion{}, clock: m.clock, tags: m.tags}
	for name, all := range m.objects {
		other.objects[name] = slices.Clone(all)
	}
	return other
}

func (m *memory) URL() string { return "s3://memory" }

// current returns the content of an object, and whether it exists.
func (m *memory) current(name string) ([]byte, bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if all := m.objects[name]; len(all) > 0 {
		return all[len(all)-1].content, !all[len(all)-1].deletion
	}
	return nil, false
}

// names returns the objects that exist.
func (m *memory) names() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.objects)), func(name string) bool {
		_, exists := m.current(name)
		return !exists
	})
}

func (m *memory) add(name string, v memoryVersion) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if all := m.objects[name]; len(all) > 0 {
		all[len(all)-1].deleted = m.soft && !all[len(all)-1].deletion
	}
	m.clock = m.clock.Add(time.Second)
	v.written = m.clock
	m.objects[name] = append(m.objects[name], v)
}

func (m *memory) Put(_ context.Context, name string, body io.ReaderAt, size int64) error {
	if _, exists := m.current(name); exists {
		return bucket.ErrExists
	}
	if err := m.change(); err != nil {
		return err
	}
	content, err := io.ReadAll(io.NewSectionReader(body, 0, size))
	m.add(name, memoryVersion{content: content})
	return err
}

func (m *memory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	content, exists := m.current(name)
	if m.count(0, len(content)); !exists {
		return nil, bucket.ErrNotFound
	}
	return io.NopCloser(bytes.NewReader(content)), nil
}

func (m *memory) Delete(_ context.Context, name string) error {
	if m.locked {
		return bucket.ErrDenied
	}
	if err := m.change(); err != nil {
		return err
	}
	m.add(name, memoryVersion{deletion: true})
	return nil
}

// list returns the versions directly in a folder, in the order of bucket.Versioned.
func (m *memory) list(folder, after string, earlier bool) (found []bucket.Version) {
	defer func() { m.count(len(found), 0) }()
	m.mu.Lock()
	defer m.mu.Unlock()
	var names []string
	for name := range m.objects {
		if strings.HasPrefix(name, folder) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	for _, name := range names {
		rest := strings.TrimPrefix(name, folder)
		for i, v := range slices.Backward(m.objects[name]) {
			if !earlier && (v.deletion || i+1 < len(m.objects[name])) {
				continue
			}
			if below, _, is := strings.Cut(rest, "/"); is {
				found = append(found, bucket.Version{Entry: bucket.Entry{Name: folder + below + "/"}})
			} else {
				found = append(found, bucket.Version{Entry: bucket.Entry{Name: name, Size: int64(len(v.content)), Written: v.written}, ID: strconv.Itoa(i), Tag: m.tag(v.content), Deleted: v.deletion, SoftDeleted: v.deleted})
			}
		}
	}
	return slices.DeleteFunc(slices.Compact(found), func(v bucket.Version) bool { return v.Name <= after })
}

func (m *memory) tag(content []byte) string {
	if !m.tags {
		return ""
	}
	return fmt.Sprint(crc32.ChecksumIEEE(content))
}

func (m *memory) List(_ context.Context, folder, after string) iter.Seq2[bucket.Entry, error] {
	return func(yield func(bucket.Entry, error) bool) {
		for _, v := range m.list(folder, after, false) {
			if !yield(v.Entry, nil) {
				return
			}
		}
	}
}

func (m *memory) Versions(_ context.Context, folder string) ([]bucket.Version, error) {
	return m.list(folder, "", true), nil
}

func (m *memory) VersionsAfter(_ context.Context, folder, after string) ([]bucket.Version, error) {
	return m.list(folder, after, true), nil
}

func (m *memory) GetVersion(_ context.Context, name, id string) (io.ReadCloser, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	i, err := strconv.Atoi(id)
	if err != nil || m.objects[name][i].deletion || m.objects[name][i].deleted {
		return nil, bucket.ErrNotFound
	}
	m.cost.requests, m.cost.bytes = m.cost.requests+1, m.cost.bytes+len(m.objects[name][i].content)
	return io.NopCloser(bytes.NewReader(m.objects[name][i].content)), nil
}

func (m *memory) MakeCurrent(ctx context.Context, name, id string) error {
	if err := m.change(); err != nil {
		return err
	}
	object, err := m.GetVersion(ctx, name, id)
	if err != nil {
		return err
	}
	content, err := io.ReadAll(object)
	m.add(name, memoryVersion{content: content})
	return err
}

func (m *memory) Undelete(_ context.Context, name string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for i := range m.objects[name] {
		m.objects[name][i].deleted = false
	}
	return nil
}
