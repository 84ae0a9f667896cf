package archive_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// newIdentity returns an identity in the format of age-keygen, and its public key.
func newIdentity(t *testing.T) (text, public string) {
	t.Helper()
	id, err := age.GenerateX25519Identity()
	kit.Must(t, err)
	return fmt.Sprintf("# created: 2026-12-18T12:00:00Z\n# public key: %s\n%s\n", id.Recipient(), id), id.Recipient().String()
}

func parse(t *testing.T, text string) archive.Key {
	t.Helper()
	k, err := archive.ParseKey(strings.NewReader(text))
	kit.Must(t, err)
	return k
}

// TestHolders adds and removes key holders while the archiver is running. Each key can read exactly the data that was
// encrypted for it.
func TestHolders(t *testing.T) {
	t.Parallel()
	first := newKey(t)
	early, earlyPublic := newIdentity(t) // a holder from the start to revision 60
	late, latePublic := newIdentity(t)   // a holder from revision 40 on
	unauthorized, _ := newIdentity(t)

	writing, err := parse(t, first.WritingText()).With("early=" + earlyPublic)
	kit.Must(t, err)
	h := newHistory(t, t.TempDir(), writing, noon(), "v")
	change := func(k archive.Key, err error) { // restart the archiver with another key file
		t.Helper()
		kit.Must(t, err)
		h.archive.Key = parse(t, k.WritingText())
		clear(h.recorders)
	}
	base, at := h.base(20)
	_, at = h.changes(base, at, 40)
	change(h.archive.Key.With("late=" + latePublic))
	h.changes(base, at, 50)
	base, at = h.base(50)
	_, at = h.changes(base, at, 60)
	quiet := h.at(60).Add(time.Second)
	h.began = h.began.Add(time.Minute)
	change(h.archive.Key.Without("early"))
	h.changes(base, at, 70)
	base, at = h.base(70)
	h.changes(base, at, 80)

	both := early + h.archive.Key.WritingText()
	for name, holder := range map[string]struct {
		key   string
		reads []int64 // revisions that the key can read
		hint  string  // expected for all other revisions
	}{
		"creator":                {first.ReadingText(), []int64{20, 40, 45, 50, 60, 65, 70, 80}, ""},
		"early":                  {early, []int64{20, 40, 45, 50, 60}, "revisions 20 to 60, "},
		"early, and writing key": {both, []int64{20, 40, 45, 50, 60}, "revisions 20 to 60, "},
		"late":                   {late, []int64{50, 60, 65, 70, 80}, "revisions 50 to 80, "},
		"late, with CRLF":        {strings.ReplaceAll(late, "\n", "\r\n"), []int64{50, 60, 65, 70, 80}, "revisions 50 to 80"},
		"not a holder":           {unauthorized, nil, "a key that the archive was encrypted for"},
		"writing key":            {h.archive.Key.WritingText(), nil, "kept away from the cluster"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := &archive.Archive{Bucket: h.archive.Bucket, Key: parse(t, holder.key)}
			a.Admit(t.Context())
			reads := map[int64]bool{}
			for _, revision := range holder.reads {
				reads[revision] = true
			}
			for _, revision := range []int64{20, 40, 45, 50, 60, 65, 70, 80} {
				state, _, err := rebuild(t, a, archive.Moment{Revision: revision})
				switch {
				case reads[revision] && (err != nil || state.Revision != revision):
					t.Errorf("revision %d: %v, %v", revision, state, err)
				case !reads[revision] && (!errors.Is(err, archive.ErrKey) || !strings.Contains(hint.Of(err), holder.hint)):
					t.Errorf("revision %d: %v; hint: %s", revision, err, hint.Of(err))
				}
			}
			if _, _, err := rebuild(t, a, archive.Moment{Time: quiet}); reads[60] != (err == nil) {
				t.Errorf("before early was removed: %v", err)
			}
			for _, f := range basesOf(t, h) {
				s, err := a.OpenBase(t.Context(), f, nil)
				if reads[f.Revision] != (err == nil) || err != nil && !strings.Contains(hint.Of(err), holder.hint) {
					t.Errorf("the snapshot at %d: %v; hint: %s", f.Revision, err, hint.Of(err))
				}
				if err == nil {
					s.Close()
				}
			}
			state, _, err := rebuild(t, a, archive.Moment{})
			if reads[80] != (err == nil) || err == nil && state.Revision != 80 {
				t.Errorf("the newest state: %v, %v", state, err)
			}
		})
	}
}

// TestHintForRemovedHolder follows the hint for a key that cannot read the newest snapshot. That snapshot can have the
// revision of the last state that the key can read.
func TestHintForRemovedHolder(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ readable, next int64 }{
		"later snapshot":             {30, 40},
		"snapshot after the changes": {30, 30},
		"snapshot of an idle etcd":   {20, 20},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			text, public := newIdentity(t)
			without := newKey(t)
			with, err := without.With(public)
			kit.Must(t, err)
			h := newHistory(t, t.TempDir(), with, noon().Add(time.Second/2), "v")
			if folder, at := h.base(20); c.readable > 20 {
				h.changes(folder, at, c.readable)
			}
			h.began = h.began.Add(time.Minute)
			h.archive.Key = without
			h.base(c.next)
			a := &archive.Archive{Bucket: h.archive.Bucket, Key: parse(t, text)}
			a.Admit(t.Context())
			_, _, err = rebuild(t, a, archive.Moment{})
			_, hinted := archive.SplitMoment(hint.Of(err))
			moment, err := archive.ParseMoment(hinted, time.Now())
			kit.Must(t, err)
			if state, _, err := rebuild(t, a, moment); err != nil || state.Revision != c.readable {
				t.Errorf("@%s: %v, %v", hinted, state, err)
			}
		})
	}
}

// TestNewestForNewHolder reads the newest state with a key that can decrypt only the last of two snapshots. To detect
// that nearly all keys of the cluster were deleted, the program compares the number of keys in both snapshots. It must
// not fail if the first one does not contain this number, and cannot be decrypted.
func TestNewestForNewHolder(t *testing.T) {
	t.Parallel()
	for name, counted := range map[string]bool{"keys not counted": false, "keys counted": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			text, public := newIdentity(t)
			h := newHistory(t, t.TempDir(), newKey(t), noon(), "v")
			folder, at := h.base(20)
			h.changes(folder, at, 30)
			both, err := h.archive.Key.With(public)
			kit.Must(t, err)
			h.archive.Key = both
			h.base(30)
			if !counted {
				forgetKeys(t, h)
			}
			a := &archive.Archive{Bucket: h.archive.Bucket, Key: parse(t, text)}
			a.Admit(t.Context())
			if state, _, err := rebuild(t, a, archive.Moment{}); err != nil || state.Revision != 30 {
				t.Errorf("%v, %v", state, err)
			}
		})
	}
}

// TestTimeForNewHolder reads a state with a key that can decrypt only the newer of two base snapshots. The changes
// after the older one also cover the requested time, but the program must not use them.
func TestTimeForNewHolder(t *testing.T) {
	t.Parallel()
	text, public := newIdentity(t)
	h := newHistory(t, t.TempDir(), newKey(t), noon(), "v")
	folder, at := h.base(20)
	h.changes(folder, at, 50)
	both, err := h.archive.Key.With(public)
	kit.Must(t, err)
	h.archive.Key = both
	folder, at = h.base(30)
	h.changes(folder, at, 40)
	a := &archive.Archive{Bucket: h.archive.Bucket, Key: parse(t, text)}
	a.Admit(t.Context())
	if state, _, err := rebuild(t, a, archive.Moment{Time: h.at(35)}); err != nil || state.Revision != 35 {
		t.Errorf("%v, %v", state, err)
	}
}

// basesOf returns the base snapshots of the only timeline.
func basesOf(t *testing.T, h *history) []*archive.Folder {
	t.Helper()
	lines, err := h.archive.Lines(t.Context())
	kit.Must(t, err)
	return lines[0].Bases
}

// forgetKeys removes the number of keys from the description of the first base snapshot.
func forgetKeys(t *testing.T, h *history) {
	t.Helper()
	b, err := h.archive.ReadBase(t.Context(), basesOf(t, h)[0])
	kit.Must(t, err)
	b.Keys, b.Proven = nil, true // Proven: do not register the timeline again
	snapshot, err := os.Open(filepath.Join(h.dir, b.Line, b.Name, "snapshot"))
	kit.Must(t, err)
	defer snapshot.Close()
	kit.Must(t, h.archive.Bucket.Delete(t.Context(), b.Line+"/"+b.Name+"/base"), h.archive.PutBase(t.Context(), b, snapshot))
}

// TestForgedRecipients checks that a snapshot with a changed list of recipients is reported as forged, and not as
// encrypted for other keys.
func TestForgedRecipients(t *testing.T) {
	t.Parallel()
	h := newHistory(t, t.TempDir(), newKey(t), noon(), "v")
	base, _ := h.base(20)
	edit(t, h, h.line+"/"+base+"/snapshot", func(b []byte) []byte { // the list of recipients
		i := strings.Index(string(b), "X25519 ") + len("X25519 ")
		b[i] ^= 1
		return b
	})
	if _, _, err := rebuild(t, h.archive, archive.Moment{}); !errors.Is(err, archive.ErrForged) || errors.Is(err, archive.ErrKey) {
		t.Errorf("%v", err)
	}
}

// TestOldArchivesOpen reads archives of earlier formats with the creator's key, alone and followed by the
// writing key.
func TestOldArchivesOpen(t *testing.T) {
	t.Parallel()
	for _, format := range []string{"v1", "v2"} {
		a := stored(t, filepath.Join("testdata", format))
		text, err := os.ReadFile(filepath.Join("testdata", format, "archive-read.key"))
		kit.Must(t, err)
		for name, key := range map[string]string{"alone": string(text), "with the writing key": string(text) + a.Key.WritingText()} {
			a := &archive.Archive{Bucket: a.Bucket, Key: parse(t, key)}
			a.Admit(t.Context())
			if _, _, err := rebuild(t, a, archive.Moment{}); err != nil {
				t.Errorf("%s, %s: %v", format, name, err)
			}
		}
		unauthorized, _ := newIdentity(t)
		a.Key = parse(t, unauthorized)
		a.Admit(t.Context())
		if _, _, err := rebuild(t, a, archive.Moment{}); !errors.Is(err, archive.ErrKey) {
			t.Errorf("%s, unauthorized key: %v", format, err)
		}
	}
}

// TestChangeHolders checks that comments in a key file are kept, and that an invalid public key is refused
// without quoting it, because it may be a secret.
func TestChangeHolders(t *testing.T) {
	t.Parallel()
	key := newKey(t)
	creator := key.Holders()[0]
	text, public := newIdentity(t)
	secret := strings.Fields(text)[len(strings.Fields(text))-1]
	commented := strings.Replace(key.WritingText(), creator, "# since 2026\n# Ann\n"+creator, 1)
	two, err := parse(t, commented).With("Bob = " + public)
	kit.Must(t, err)
	if got, want := strings.Join(two.Holders(), " "), "Bob="+public+" Ann="+creator; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if !strings.Contains(two.WritingText(), "# since 2026\n# Ann\n"+creator+"\nSEAL-") { // released versions encrypt only for the last key
		t.Errorf("%s", two.WritingText())
	}
	again, err := two.With("Robert=" + public)
	if err != nil || strings.Join(again.Holders(), " ") != "Robert="+public+" Ann="+creator {
		t.Errorf("%v, %v", again.Holders(), err)
	}
	for _, holder := range []string{"Bob", public, "Bob=" + public} {
		if one, err := two.Without(holder); err != nil || len(one.Holders()) != 1 || one.Holders()[0] != "Ann="+creator {
			t.Errorf("without %s: %v, %v", holder, one.Holders(), err)
		}
	}
	for _, holder := range []string{"", "#", "Carl", secret} {
		if _, err := two.Without(holder); err == nil {
			t.Errorf("without %q", holder)
		}
	}
	if _, err := key.Without(creator); err == nil {
		t.Error("the last holder was removed")
	}
	for _, holder := range []string{"", "Bob", "Bob=", secret, "Bob=" + secret, strings.ToLower(secret), secret[1:], public[:40], public + "x", "Bob\nSEAL-00=" + public, "age1pq1" + public[4:], strings.Repeat("B", 1<<16) + "=" + public} {
		_, err := two.With(holder)
		if !errors.Is(err, archive.ErrKey) || hint.Of(err) == "" {
			t.Errorf("with %.80q: %v", holder, err)
		} else if shown := strings.ToUpper(err.Error() + hint.Of(err)); strings.Contains(shown, secret[20:40]) {
			t.Errorf("the error contains a secret: %s", shown)
		}
	}
	if copied := parse(t, "# old: "+secret+"\n"+key.WritingText()); strings.Contains(copied.WritingText(), secret) {
		t.Error("a secret in a comment was copied")
	}
}

// TestWrongSealWithRightKey changes the headers of objects. The hint names an intact state, and asks for no other key.
func TestWrongSealWithRightKey(t *testing.T) {
	t.Parallel()
	for _, damaged := range [][]string{{"base"}, {"segment"}, {"base", "next"}} {
		h := newHistory(t, t.TempDir(), newKey(t), noon(), "v")
		h.base(10)
		folder, at := h.base(20)
		segment, _ := h.changes(folder, at, 30)
		names := map[string]string{"base": h.line + "/" + folder + "/base", "segment": segment, "next": "next"}
		last := map[string]string{"base": "@rev:10", "segment": "@rev:20"}[damaged[0]]
		for _, object := range damaged {
			edit(t, h, names[object], func(b []byte) []byte { return append([]byte(" "), b...) })
		}
		h.archive.Admit(t.Context())
		_, _, err := rebuild(t, h.archive, archive.Moment{})
		if !errors.Is(err, archive.ErrSeal) || !strings.HasSuffix(hint.Of(err), last) {
			t.Errorf("%s: %v; hint: %s", damaged, err, hint.Of(err))
		}
	}
}
