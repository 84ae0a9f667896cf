package archive

import (
	"context"
	"errors"
	"time"
)

// CopyEnd copies the objects that the newest state needs, and records the rest as pruned. If archivers then continue the
// destination, it can be copied back into a, which stays complete.
func (a *Archive) CopyEnd(ctx context.Context, to *Archive, now time.Time) error {
	end, err := a.RetentionStart(ctx, now)
	if err != nil {
		return err
	}
	copied, err := a.Copy(ctx, to, CopyOptions{Policy: Policy{Since: end, Ended: true, Now: now}})
	return errors.Join(append(copied.Damaged, err)...)
}
