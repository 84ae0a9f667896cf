package archive

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"runtime/metrics"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/klauspost/compress/zstd"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// seedFiles returns the content of the files in testdata that match a pattern.
func seedFiles(f *testing.F, pattern string) (all [][]byte) {
	f.Helper()
	names, err := filepath.Glob(filepath.Join("testdata", pattern))
	if len(names) == 0 {
		f.Fatalf("no file matches %s: %v", pattern, err)
	}
	for _, name := range names {
		text, err := os.ReadFile(name)
		kit.Must(f, err)
		all = append(all, text)
	}
	return all
}

// seedKey returns the key of an archive in testdata. All processes of the fuzzer need the same keys.
func seedKey(f *testing.F, format string) Key {
	f.Helper()
	key, err := ParseKey(bytes.NewReader(seedFiles(f, format+"/archive-read.key")[0]))
	kit.Must(f, err)
	return key
}

// limitMemory fails if parse allocates far more than the size of its input.
func limitMemory(t *testing.T, size int, parse func()) {
	t.Helper()
	allocated := func() uint64 {
		samples := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
		metrics.Read(samples)
		return samples[0].Value.Uint64()
	}
	before := allocated()
	parse()
	if n := allocated() - before; n > 32<<20+2000*uint64(size) {
		t.Errorf("%d bytes were allocated for an input of %d", n, size)
	}
}

// rawFrame returns text as a zstd frame without compression. window is its Window_Descriptor (RFC 8878, 3.1.1.1.2).
func rawFrame(text []byte, window byte) []byte {
	frame := []byte{0x28, 0xb5, 0x2f, 0xfd, 0, window}
	for block := range slices.Chunk(text, 1<<10) {
		frame = append(append(frame, byte(len(block)<<3), byte(len(block)>>5), 0), block...)
	}
	return append(frame, 1, 0, 0)
}

// FuzzSegment packs and seals any text as the body of a segment. Replay must refuse it, or return the revisions that
// the header promises. A Recorder must then store these revisions unchanged.
func FuzzSegment(f *testing.F) {
	secret := seedKey(f, "v1")
	for _, object := range seedFiles(f, "v1/archive/*/*/0*") {
		c, err := secret.readChanges(bytes.NewReader(object))
		if kit.Must(f, err); len(c.body) == 0 {
			continue
		}
		packed, err := secret.decrypt(bytes.NewReader(c.body))
		kit.Must(f, err)
		dec, err := zstd.NewReader(packed)
		kit.Must(f, err)
		text, err := io.ReadAll(dec)
		dec.Close()
		kit.Must(f, err)
		for _, encrypted := range []bool{false, true} {
			f.Add(text, uint8(c.To.Revision-c.From.Revision), byte(0), encrypted)
		}
	}
	f.Add([]byte{}, uint8(1), byte(0), false)                                               // a revision, but no body
	f.Add(binary.AppendUvarint([]byte{0, 1}, 100<<21), uint8(1), byte(0), false)            // only the length of 100 MiB
	f.Add([]byte{0, 1, 0}, uint8(1), byte(16<<3), false)                                    // a window of 64 MiB
	f.Add([]byte{0, 0}, uint8(1), byte(0), false)                                           // no record
	f.Add(append(binary.AppendUvarint(nil, math.MaxInt64), 1, 0), uint8(1), byte(0), false) // the time overflows

	recorder, err := NewRecorder(Key{}, "line", "writer")
	kit.Must(f, err)
	f.Fuzz(func(t *testing.T, text []byte, revisions uint8, window byte, encrypted bool) {
		var key Key
		if encrypted {
			key = secret
		}
		var body bytes.Buffer
		if len(text) > 0 {
			out, err := key.encryptChanges(&body)
			kit.Must(t, err)
			_, err = out.Write(rawFrame(text, window))
			kit.Must(t, err, out.Close())
		}
		header := Changes{To: Link{Revision: int64(revisions)}, Since: time.Unix(1e9, 0), Body: digest(body.Bytes())}
		read := func() (all []Revision, err error) {
			sealed, err := key.seal(header)
			kit.Must(t, err)
			limitMemory(t, len(text), func() { all, err = replayAll(key, append(sealed, body.Bytes()...)) })
			return all, err
		}
		all, err := read()
		if errors.Is(err, ErrForged) != (revisions > 0) {
			t.Fatalf("%d revisions with a wrong chain value: %v", revisions, err)
		}
		if revisions == 0 || len(all) < int(revisions) {
			return
		}
		header.To = all[len(all)-1].At
		if all, err = read(); err != nil || len(all) != int(revisions) {
			t.Fatalf("%d of %d revisions with the right chain value: %v", len(all), revisions, err)
		}
		if slices.ContainsFunc(all, func(r Revision) bool { return r.Time.Before(header.Since) }) {
			t.Error("a revision is older than its segment")
		}
		requireRecorded(t, recorder, all)
		body.Bytes()[body.Len()/2] ^= 1
		if all, err = read(); len(all) > 0 || !errors.Is(err, ErrForged) {
			t.Errorf("%d revisions of a changed body: %v", len(all), err)
		}
	})
}

func replayAll(key Key, object []byte) (all []Revision, err error) {
	err = key.Replay(bytes.NewReader(object), func(r Revision) error {
		all = append(all, r)
		return nil
	})
	return all, err
}

// requireRecorded checks that a Recorder stores records unchanged, unless it refuses them.
func requireRecorded(t *testing.T, r *Recorder, all []Revision) {
	t.Helper()
	now := time.Unix(1e9, 0)
	kit.Must(t, r.Begin(Link{}, now))
	for _, rev := range all {
		if _, err := r.Add(rev.Records, now); err != nil { // a value is not in etcd's format
			return
		}
	}
	_, object, err := r.Finish(now, func(int64) int64 { return 60 })
	kit.Must(t, err)
	again, err := replayAll(r.key, object)
	same := func(a, b Revision) bool { return reflect.DeepEqual(a.Records, b.Records) }
	if err != nil || !slices.EqualFunc(all, again, same) {
		t.Errorf("recorded %v, and read %v: %v", all, again, err)
	}
}

// FuzzSeal seals any text as a header. unseal must refuse it as damaged, or return a header that can be sealed again.
// It must never accept a header with a changed or missing byte, or with the seal of another key.
func FuzzSeal(f *testing.F) {
	key, other := seedKey(f, "v1"), seedKey(f, "v2")
	for i, object := range slices.Concat(seedFiles(f, "*/archive/next"), seedFiles(f, "*/archive/*/*/0*")) {
		text, _, _ := bytes.Cut(object, []byte("\n"))
		f.Add(text, uint16(37*i), byte(i))
	}
	f.Add([]byte(`{"archive":3}`), uint16(0), byte(0))
	f.Add([]byte(`{"archive":1,"snapshot":{"size":-1}}`), uint16(0), byte(0))
	f.Fuzz(func(t *testing.T, text []byte, at uint16, bits byte) {
		text = slices.Concat(text, []byte("\n"))
		sealed := append(hex.AppendEncode(text, key.mac("seal", text)), '\n')
		unseal := func(k Key, object []byte, header any) (err error) {
			limitMemory(t, len(object), func() { err = k.unseal(bufio.NewReader(bytes.NewReader(object)), header) })
			return err
		}
		changed, i := slices.Clone(sealed), int(at)%len(sealed)
		changed[i] ^= max(bits, 1)
		for name, err := range map[string]error{
			"a changed byte": unseal(key, changed, &Base{}),
			"a missing end":  unseal(key, sealed[:i], &Base{}),
			"another key":    unseal(other, sealed, &Base{}),
			"no key":         unseal(Key{}, sealed, &Base{}),
		} {
			if !isDamage(err) {
				t.Errorf("%s: %v", name, err)
			}
		}
		for header, again := range map[any]any{&Base{}: &Base{}, &Changes{}: &Changes{}} {
			err := unseal(key, sealed, header)
			if errors.Is(err, ErrForged) || errors.As(err, new(*formatError)) {
				continue
			}
			kit.Must(t, err)
			if b, is := header.(*Base); is && b.Snapshot.Size < 0 { // a restore allocates this size
				t.Errorf("accepted a snapshot of %d bytes", b.Snapshot.Size)
			}
			first, err := key.seal(header)
			if err != nil { // Go reads some time zones that it does not write
				continue
			}
			kit.Must(t, unseal(key, first, again))
			if second, err := key.seal(again); !bytes.Equal(first, second) {
				t.Errorf("sealed %s, and then %s: %v", first, second, err)
			}
		}
	})
}

// FuzzKey reads any text as a key file. No error may contain a secret. The writing key that results must have the
// same holders and seals, and must not contain the reading key.
func FuzzKey(f *testing.F) {
	own, other := seedKey(f, "v1"), seedKey(f, "v2")
	identity, secret := own.identity.String(), strings.ToUpper(hex.EncodeToString(own.secret))
	// Keys have checksums, so the fuzzer can insert them with one byte each.
	keys := strings.NewReplacer("\x01", identity, "\x02", other.identity.String(), "\x03", own.Holders()[0],
		"\x04", other.Holders()[0], "\x05", sealPrefix+secret, "\x06", strings.ToLower(identity))
	shared, err := own.With("Bob=" + other.Holders()[0])
	kit.Must(f, err)
	for _, text := range []string{
		own.ReadingText(), shared.WritingText(), "\ufeff" + other.ReadingText() + shared.WritingText(),
		strings.Join(strings.Split(own.WritingText(), ""), "\x00") + "\x00", // UTF-16
		"\x02\r\n# Bob\r\n\x04\r\n\x03\r\n\x05", "# \x01\n\x03\n\x05", "# \x06\n\x03\n\x05", "\x01x", "\x05x",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		text = keys.Replace(text)
		reveals := func(output, secret string) bool { return strings.Contains(strings.ToUpper(output), secret) }
		key, err := ParseKey(strings.NewReader(text))
		if err != nil {
			output := err.Error() + hint.Of(err)
			if !errors.Is(err, ErrKey) || hint.Of(err) == "" || reveals(output, identity) || reveals(output, secret) {
				t.Fatal(output)
			}
			return
		}
		written := key.WritingText()
		if !key.Encrypts() || reveals(written, identity) {
			t.Fatalf("the writing key is %q", written)
		}
		if len(written) > int(bounded.ArchiveKey) {
			return
		}
		again, err := ParseKey(strings.NewReader(written))
		if err != nil || again.Reads() || !again.SameArchive(key) || !slices.Equal(again.Holders(), key.Holders()) {
			t.Errorf("wrote %q, and read %q: %v", written, again.WritingText(), err)
		}
		if again, err := ParseKey(strings.NewReader(key.ReadingText())); again.ReadingText() != key.ReadingText() {
			t.Errorf("the reading key has changed: %v", err)
		}
	})
}
