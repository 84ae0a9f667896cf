package noderestore

import (
	"context"
	"os"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/host/downgrade"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

// Outline contains the facts of a snapshot that a workstation needs besides the Decision, if the file stays on a node.
type Outline struct {
	Taken    time.Time          `json:"taken"`
	Undated  bool               `json:"undated,omitempty"` // Taken is only the time of the file
	Modified time.Time          `json:"modified"`          // of the file
	Members  []schema.Member    `json:"members"`           // one that has joined after the member list was written has the ID 0
	Alarms   []snapshot.Alarm   `json:"alarms,omitempty"`
	Machines []contents.Machine `json:"machines"`
	Excerpt  *preflight.Excerpt `json:"excerpt"`
	Past     *downgrade.Past    `json:"past,omitempty"` // only for a downgrade
}

// Read sets the facts from a snapshot.
func (o *Outline) Read(ctx context.Context, f *snapshot.File, forDowngrade bool) error {
	info, err := os.Stat(f.Name())
	if err != nil {
		return err
	}
	o.Taken, o.Undated = contents.TimeOf(f, info)
	o.Modified = info.ModTime()

	facts, err := f.Facts()
	if err != nil {
		return err
	}
	o.Alarms = facts.Alarms

	if o.Members, err = contents.Members(ctx, f); err != nil {
		return err
	}
	if o.Machines, err = contents.MachinesIn(ctx, f); err != nil {
		return err
	}

	if o.Excerpt, err = preflight.ExcerptOf(ctx, f); err != nil {
		return err
	}

	if !forDowngrade {
		return nil
	}
	o.Past, err = downgrade.Read(ctx, f)
	return err
}
