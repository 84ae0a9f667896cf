package archive

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Revision is a transaction with all its records.
type Revision struct {
	At      Link
	Time    time.Time // when the archiver received it
	Records []Record
}

// Recorder creates a segment in memory. The body of a segment contains, for each revision, these varints and
// bytes:
//
//	milliseconds since the time in the header, number of records,
//	for each record twice the length of its value, plus 1 for a delete, and the value
type Recorder struct {
	key     Key
	chainer *Chainer
	zstd    *zstd.Encoder

	changes Changes
	recent  *recent
	clock   time.Time      // latest time that was passed to the Recorder; it never goes back
	leases  map[int64]bool // IDs of the leases in its records
	raw     int            // size in bytes before compression
	text    bytes.Buffer   // the part that is not compressed yet
	values  []byte         // values of the records, unless there are too many for a sample
	sample  sample         // the sample that the segment may refer to
	body    bytes.Buffer
	age     io.WriteCloser
}

// NewRecorder returns a Recorder for a timeline. writer is the name of the archiver. Call Begin next.
func NewRecorder(k Key, line, writer string) (*Recorder, error) {
	// Use one goroutine and a small window, because an etcd is running on the same host.
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(1<<20), zstd.WithLowerEncoderMem(true),
		zstd.WithEncoderLevel(zstd.SpeedBetterCompression))
	if err != nil {
		return nil, err
	}
	return &Recorder{key: k, chainer: k.Chainer(), zstd: enc, recent: newRecent(k), changes: Changes{Line: line, Writer: writer}}, nil
}

// Begin starts a new segment after the Link from. No change followed it until since.
func (r *Recorder) Begin(from Link, since time.Time) error {
	since = since.UTC().Truncate(time.Millisecond)
	r.changes.From = from
	r.changes.To = from
	r.changes.Since = since
	r.changes.Until = since
	r.changes.Users = nil
	r.advance(since)

	r.recent.begin(from.Revision)
	r.leases = map[int64]bool{}
	r.raw = 0
	r.values = r.values[:0]
	r.text.Reset()
	r.body.Reset()

	var err error
	r.age, err = r.key.encryptChanges(&r.body)
	return err
}

// Resume records that the archiver did not watch the cluster until now. The next changes may have been made
// at any time since the last revision. So the segment covers only the time from now on.
func (r *Recorder) Resume(now time.Time) {
	if r.changes.To == r.changes.From {
		r.advance(now)
		r.changes.Since = r.clock
	}
}

// Add records the next revision and returns its Link. now is when the archiver received it.
func (r *Recorder) Add(records []Record, now time.Time) (Link, error) {
	r.advance(now)

	head := binary.AppendUvarint(nil, uint64(r.clock.Sub(r.changes.Since).Milliseconds()))
	head = binary.AppendUvarint(head, uint64(len(records)))
	for _, rec := range records {
		head = binary.AppendUvarint(head, uint64(int64(len(rec.Value))<<1|bit(rec.Delete)))
		r.text.Write(head)
		r.text.Write(rec.Value)
		kv, err := schema.ParseKeyValue(rec.Value)
		if err != nil {
			return Link{}, err
		}
		r.recent.add(r.changes.To.Revision+1, kv, rec.Delete)
		if kv.Lease != 0 {
			r.leases[kv.Lease] = true
		}
		r.raw += len(head) + len(rec.Value)
		if r.raw <= sampleLimit {
			r.values = append(r.values, rec.Value...)
		}
		head = head[:0]
	}

	r.changes.To = r.chainer.Next(r.changes.To, records)
	if r.raw <= sampleLimit {
		return r.changes.To, nil
	}
	return r.changes.To, r.compress()
}

// compress compresses text. For a small segment this happens once, at its end.
func (r *Recorder) compress() error {
	if r.text.Len() == r.raw { // nothing has been compressed yet
		var dictionary zstd.EOption
		r.changes.Like, dictionary = r.sample.choose(r.raw)
		if err := r.zstd.ResetWithOptions(r.age, dictionary); err != nil {
			return err
		}
	}
	_, err := r.text.WriteTo(r.zstd)
	return err
}

// advance sets the clock. It never sets it back.
func (r *Recorder) advance(now time.Time) {
	r.clock = later(r.clock, now.UTC().Truncate(time.Millisecond))
}

// SetUsers records the users that the cluster had after all changes of the segment. nil: they are unknown.
func (r *Recorder) SetUsers(u *Users) { r.changes.Users = u }

// Size returns how many bytes have been recorded since Begin, before compression.
func (r *Recorder) Size() int { return r.raw }

// Ends returns the first and the last Link of the segment, and the time until which it covers all changes.
func (r *Recorder) Ends() (from, to Link, until time.Time) {
	return r.changes.From, r.changes.To, r.changes.Until
}

// Finish returns the segment's object and its name in the folder of the base. until is the time up to which
// the archiver knows all changes. The time of the last revision does not show this, because the archiver may
// not have received later ones yet. granted returns for how many seconds a lease was granted, or 0 if this
// is unknown.
func (r *Recorder) Finish(until time.Time, granted func(lease int64) int64) (name string, object []byte, err error) {
	r.changes.Until = later(r.changes.Until, until.UTC().Truncate(time.Millisecond))
	if err := errors.Join(r.compress(), r.zstd.Close(), r.age.Close()); err != nil {
		return "", nil, err
	}

	body := r.body.Bytes()
	r.changes.Remains = nil
	if r.changes.To == r.changes.From {
		body = nil
	} else {
		remains := r.Remains()
		r.changes.Remains = &remains
	}

	r.changes.Leases = map[int64]int64{}
	for id := range r.leases {
		if ttl := granted(id); ttl > 0 {
			r.changes.Leases[id] = ttl
		}
	}

	r.changes.Body = digest(body)
	r.changes.Format = formatAlone
	if r.changes.Like != "" {
		r.changes.Format = Format
	}

	header, err := r.key.seal(r.changes)
	if err != nil {
		return "", nil, err
	}
	return changesName(&r.changes), append(header, body...), nil
}

// changesReader is an object with changes that was read completely and has the right digest.
type changesReader struct {
	Changes
	body []byte
	key  Key
}

// Replay calls visit for each revision of an object that was recorded with this key. The object must not
// refer to a sample.
func (k Key) Replay(object io.Reader, visit func(Revision) error) error {
	c, err := k.readChanges(object)
	if err != nil {
		return err
	}
	return c.revisions(nil, visit)
}

func (k Key) readChanges(object io.Reader) (*changesReader, error) {
	in := bufio.NewReader(object)
	c := &changesReader{key: k}
	if err := k.unseal(in, &c.Changes); err != nil {
		return nil, err
	}
	var err error
	if c.body, err = io.ReadAll(io.LimitReader(in, c.Body.Size+1)); err != nil {
		return nil, err
	}
	return c, c.Body.check(c.body)
}

// revisions calls visit for each revision, in order. like contains the values of the sample that the object
// refers to, or is nil.
func (c *changesReader) revisions(like []byte, visit func(Revision) error) error {
	if len(c.body) == 0 && c.From == c.To {
		return nil
	}

	plaintext, err := c.key.decrypt(bytes.NewReader(c.body))
	if err != nil {
		return err
	}

	options := []zstd.DOption{
		zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true), zstd.WithDecoderMaxWindow(windowLimit),
	}
	if like != nil {
		options = append(options, zstd.WithDecoderDictRaw(0, like))
	}
	dec, err := zstd.NewReader(plaintext, options...)
	if err != nil {
		return err
	}
	defer dec.Close()

	in := revisionReader{in: bufio.NewReader(dec), since: c.Since}
	chainer := c.key.Chainer()
	at := c.From
	for at.Revision < c.To.Revision {
		rev, err := in.next()
		if err != nil {
			return fmt.Errorf("%w: revision %d: %w", ErrForged, at.Revision+1, err)
		}
		at = chainer.Next(at, rev.Records)
		rev.At = at
		if err := visit(rev); err != nil {
			return err
		}
	}

	if at != c.To {
		return fmt.Errorf("%w: its records do not match the chain value of revision %d", ErrForged, c.To.Revision)
	}
	return nil
}

// valueLimit is larger than any value in etcd, in bytes: etcd rejects requests above 1.5 MiB, unless it is
// configured otherwise. A larger value counts as damaged.
const valueLimit = 1 << 30

// These limits, in bytes, keep a number in a segment from allocating much more memory than the segment has data.
const (
	windowLimit = 8 << 20 // of zstd; a Recorder uses 1 MiB, and a segment above the limit counts as damaged
	largeValue  = 2 << 20 // the memory for a longer value grows while it is read
)

type revisionReader struct {
	in     *bufio.Reader
	since  time.Time
	buffer []byte // free space for the next small values, to save allocations
	size   int    // the size in bytes with which buffer was allocated
}

func (r *revisionReader) next() (Revision, error) {
	var numbers [2]uint64
	for i := range numbers {
		var err error
		if numbers[i], err = binary.ReadUvarint(r.in); err != nil {
			return Revision{}, err
		}
	}

	if numbers[0] > uint64(math.MaxInt64/time.Millisecond) || numbers[1] == 0 {
		return Revision{}, fmt.Errorf("%d records after %d ms", numbers[1], numbers[0])
	}

	rev := Revision{Time: r.since.Add(time.Duration(numbers[0]) * time.Millisecond)}
	for range numbers[1] {
		n, err := binary.ReadUvarint(r.in)
		if err != nil {
			return Revision{}, err
		}
		if n>>1 > valueLimit {
			return Revision{}, fmt.Errorf("a value of %d bytes", n>>1)
		}

		value, err := r.value(int(n >> 1))
		if err != nil {
			return Revision{}, err
		}
		rev.Records = append(rev.Records, Record{value, n&1 == 1})
	}
	return rev, nil
}

// value reads a value of n bytes.
func (r *revisionReader) value(n int) ([]byte, error) {
	if n <= largeValue {
		value := r.take(n)
		_, err := io.ReadFull(r.in, value)
		return value, err
	}
	value, err := io.ReadAll(io.LimitReader(r.in, int64(n)))
	if err == nil && len(value) < n {
		err = io.ErrUnexpectedEOF
	}
	return value, err
}

// take returns a slice of n bytes that is not used for anything else.
func (r *revisionReader) take(n int) []byte {
	const bufferSize = 1 << 18
	if n > bufferSize/8 {
		return make([]byte, n)
	}
	if n > len(r.buffer) {
		r.size = min(2*(r.size+n), bufferSize) // it starts small, because many segments have only a few values
		r.buffer = make([]byte, r.size)
	}
	taken := r.buffer[:n:n]
	r.buffer = r.buffer[n:]
	return taken
}

// A cluster writes similar values every few seconds. So a segment can refer to an earlier one, its sample,
// and use the values of that as a dictionary for its compression. This halves the size of an archive. When
// an archiver takes a new sample, that segment does not refer to another one.

const (
	sampleLimit = 256 << 10 // maximum size in bytes of a sample, and of a segment that refers to one
	sampleUses  = 360       // how many segments refer to a sample before a new one is taken, because its values become outdated
)

// sample contains the values of a segment, one after the other, as a raw dictionary for zstd. It contains
// neither times nor the name of the archiver. So the samples are identical if two archivers stored the same
// revisions under one name.
type sample struct {
	name   string
	values []byte
	size   int // size of the whole segment in bytes before compression
	uses   int // how many segments refer to it
}

// choose returns the dictionary for a segment of this size, and the name of its sample. It chooses none if
// the sample is less than half as large or has been used sampleUses times.
func (s *sample) choose(size int) (name string, dictionary zstd.EOption) {
	if s.uses == sampleUses || size > 2*s.size || size == 0 {
		return "", zstd.WithEncoderDictDelete()
	}
	s.uses++
	return s.name, zstd.WithEncoderDictRaw(0, s.values)
}

// Stored reports that the last segment was stored under this name. Later segments can then refer to it as
// their sample.
func (r *Recorder) Stored(name string) {
	if r.changes.Like == "" && r.raw <= sampleLimit && r.changes.From != r.changes.To {
		r.sample = sample{name: name, values: r.values, size: r.raw}
		r.values = nil
	}
}

// samples reads the samples of a folder. It caches the last one, which is usually needed next.
type samples struct {
	archive *Archive
	folder  *Folder

	mu   sync.Mutex
	last sample
}

// of returns the values of the sample that c refers to, or nil if it does not refer to one.
func (s *samples) of(ctx context.Context, c *Changes) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.read(ctx, c.Like)
}

// read returns the values of a sample. A sample can itself refer to an earlier one: another archiver may
// have been the first to store these revisions under this name.
func (s *samples) read(ctx context.Context, name string) ([]byte, error) {
	switch name {
	case "":
		return nil, nil
	case s.last.name:
		return s.last.values, nil
	}

	read, err := s.archive.fetchChanges(ctx, s.folder, name)
	if err != nil {
		return nil, err
	}
	if read.Like >= name {
		return nil, fmt.Errorf("%w: %s refers to a later object", ErrForged, name)
	}

	like, err := s.read(ctx, read.Like)
	if err != nil {
		return nil, err
	}

	next := sample{name: name}
	err = read.revisions(like, func(rev Revision) error {
		for _, r := range rev.Records {
			next.values = append(next.values, r.Value...)
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}

	s.last = next
	return next.values, nil
}
