package savefile

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// ReadStatus reads the status of a snapshot whose hash was already checked.
func ReadStatus(ctx context.Context, file string) (*snapshot.Status, error) {
	f, err := snapshot.OpenContext(ctx, file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return f.ReadStatus(ctx, snapshot.StatusOptions{})
}
