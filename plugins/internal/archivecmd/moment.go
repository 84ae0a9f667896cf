package archivecmd

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
	_ "time/tzdata" // images often have no time zones, and 14:32 would be interpreted as UTC

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Moment parses the text after the @.
func Moment(text string) (archive.Moment, error) {
	now := time.Now()
	if days, back := strings.CutPrefix(text, "-"); back {
		if ago, ok := Age(days); ok {
			return archive.Moment{Time: now.Add(-ago)}, nil
		}
	}
	m, err := archive.ParseMoment(text, now)
	if err == nil {
		err = checkZone(text, m, now)
	}
	return m, exitcode.Usage(err)
}

// checkZone returns an error for a local time if the time zone in TZ is unknown, because Go silently uses UTC
// then.
func checkZone(text string, m archive.Moment, now time.Time) error {
	name := strings.TrimPrefix(os.Getenv("TZ"), ":")
	if _, err := time.LoadLocation(name); err == nil || filepath.IsAbs(name) {
		return nil
	}
	const elsewhere = 5 * 60 * 60
	if other, err := archive.ParseMoment(text, now.In(time.FixedZone("", elsewhere))); err == nil && other.Time.Equal(m.Time) {
		return nil
	}
	return output.WithHint(fmt.Errorf("%w: %s is a local time, and the time zone TZ=%s is not known here", archive.ErrMoment, text, name),
		"write it with its offset, such as 2026-12-18T14:32:05+01:00, or set TZ to a name such as Europe/Berlin")
}
