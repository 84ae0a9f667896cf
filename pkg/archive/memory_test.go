package archive_test

import (
	"bytes"
	"context"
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
}

type memoryVersion struct {
	content           []byte
	written           time.Time
	deletion, deleted bool // it stands for a deletion; it is soft-deleted
}

// withoutVersions hides the methods for versions.
type withoutVersions struct{ bucket.Bucket }

func (m *memory) clone() *memory {
	other := &memory{objects: map[string][]memoryVersion{}, clock: m.clock}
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
	content, err := io.ReadAll(io.NewSectionReader(body, 0, size))
	m.add(name, memoryVersion{content: content})
	return err
}

func (m *memory) Get(_ context.Context, name string) (io.ReadCloser, error) {
	content, exists := m.current(name)
	if !exists {
		return nil, bucket.ErrNotFound
	}
	return io.NopCloser(bytes.NewReader(content)), nil
}

func (m *memory) Delete(_ context.Context, name string) error {
	if m.locked {
		return bucket.ErrDenied
	}
	m.add(name, memoryVersion{deletion: true})
	return nil
}

// list returns the versions directly in a folder, in the order of bucket.Versioned.
func (m *memory) list(folder string, earlier bool) (found []bucket.Version) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, name := range slices.Sorted(maps.Keys(m.objects)) {
		rest, inside := strings.CutPrefix(name, folder)
		for i, v := range slices.Backward(m.objects[name]) {
			if !inside || !earlier && (v.deletion || i+1 < len(m.objects[name])) {
				continue
			}
			if below, _, is := strings.Cut(rest, "/"); is {
				found = append(found, bucket.Version{Entry: bucket.Entry{Name: folder + below + "/"}})
			} else {
				found = append(found, bucket.Version{Entry: bucket.Entry{Name: name, Size: int64(len(v.content)), Written: v.written}, ID: strconv.Itoa(i), Deleted: v.deletion, SoftDeleted: v.deleted})
			}
		}
	}
	return slices.Compact(found)
}

func (m *memory) List(_ context.Context, folder, after string) iter.Seq2[bucket.Entry, error] {
	return func(yield func(bucket.Entry, error) bool) {
		for _, v := range m.list(folder, false) {
			if v.Name > after && !yield(v.Entry, nil) {
				return
			}
		}
	}
}

func (m *memory) Versions(_ context.Context, folder string) ([]bucket.Version, error) {
	return m.list(folder, true), nil
}

func (m *memory) GetVersion(_ context.Context, name, id string) (io.ReadCloser, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	i, err := strconv.Atoi(id)
	if err != nil || m.objects[name][i].deletion || m.objects[name][i].deleted {
		return nil, bucket.ErrNotFound
	}
	return io.NopCloser(bytes.NewReader(m.objects[name][i].content)), nil
}

func (m *memory) MakeCurrent(ctx context.Context, name, id string) error {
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
