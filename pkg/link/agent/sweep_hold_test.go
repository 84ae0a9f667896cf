package agent

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// connect starts to hold dir. beat sends a byte, and leave ends the connection and waits for the end of hold.
func connect(t *testing.T, dir string, silence time.Duration) (beat, leave func()) {
	beats, workstation := io.Pipe()
	ended := make(chan struct{})
	go func() {
		hold(t.Context(), dir, beats, silence)
		close(ended)
	}()
	beat = func() {
		_, err := workstation.Write([]byte{'\n'})
		kit.Must(t, err)
	}
	return beat, func() {
		kit.Must(t, workstation.Close())
		<-ended
	}
}

// await calls meanwhile until CheckIdle returns want.
func await(t *testing.T, dir string, want error, meanwhile func()) {
	t.Helper()
	for end := time.Now().Add(time.Minute); !errors.Is(CheckIdle(dir), want); time.Sleep(5 * time.Millisecond) {
		if meanwhile(); time.Now().After(end) {
			t.Fatalf("Check returns %v, want %v", CheckIdle(dir), want)
		}
	}
}

// TestHold checks that files stay while a workstation is connected, also if they arrive after it has connected.
func TestHold(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "state")
	beat, leave := connect(t, dir, time.Hour)
	beat()
	upload := filepath.Join(dir, "uploads", "snapshot.db")
	kit.Must(t, os.MkdirAll(filepath.Dir(upload), 0o700), os.WriteFile(upload, nil, 0o600))
	await(t, dir, ErrBusy, beat)
	if swept, err := Sweep(dir, false); !errors.Is(err, ErrBusy) || len(swept.Removed) > 0 {
		t.Errorf("removed %v, %v", swept.Removed, err)
	}
	leave()
	if swept, err := Sweep(dir, false); err != nil || len(swept.Removed) == 0 {
		t.Errorf("removed %v, %v", swept.Removed, err)
	}
}

// TestSilence checks that a workstation loses its protection while it sends nothing, although its connection is open.
func TestSilence(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	kit.Must(t, os.Mkdir(filepath.Join(dir, "bin"), 0o700))
	beat, leave := connect(t, dir, 200*time.Millisecond)
	defer leave()
	for range 2 {
		await(t, dir, ErrBusy, beat)
		await(t, dir, nil, func() {})
	}
}
