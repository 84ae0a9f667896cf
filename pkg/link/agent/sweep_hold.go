package agent

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/durable"
)

// silence is how long a workstation may send nothing before it counts as crashed. A broken network can leave its
// connection open for hours.
const silence = 20 * time.Second

// Hold prevents a Sweep of dir for as long as a workstation sends bytes to beats. It returns when beats or ctx ends.
// It creates no files, so it also works on a full disk.
func Hold(ctx context.Context, dir string, beats io.Reader) {
	hold(ctx, dir, beats, silence)
}

func hold(ctx context.Context, dir string, beats io.Reader, silence time.Duration) {
	ctx, end := context.WithCancel(ctx)
	defer end()

	beat := make(chan struct{}, 1)
	go func() {
		defer end()
		for buffer := make([]byte, 64); ; {
			if _, err := beats.Read(buffer); err != nil {
				return
			}
			select {
			case beat <- struct{}{}:
			default: // the previous one has not been handled yet
			}
		}
	}()

	var locks []*os.File
	defer func() { releaseAll(locks) }()
	for {
		select {
		case <-ctx.Done():
			return
		case <-beat: // lock again, because a directory may have been created since
			previous := locks
			locks = nil
			for _, each := range withSpares(dir) {
				locks = append(locks, lockShared(each)...)
			}
			releaseAll(previous)
		case <-time.After(silence):
			releaseAll(locks)
			locks = nil
		}
	}
}

// lockShared takes a shared lock on each directory that Sweep would remove. It skips directories that are missing, or
// that are being removed.
func lockShared(dir string) (locks []*os.File) {
	for _, folder := range folders() {
		file, err := os.OpenFile(filepath.Join(dir, folder), os.O_RDONLY|durable.NoFollow|durable.NoWait, 0)
		if err != nil {
			continue
		}
		locks = append(locks, file)
		_ = durable.LockShared(file) // the next beat tries again
	}
	return locks
}

func releaseAll(files []*os.File) {
	for _, f := range files {
		durable.Release(f)
	}
}
