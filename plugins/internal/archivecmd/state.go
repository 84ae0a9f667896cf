package archivecmd

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/backup/inventory"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// nightlyGap is the longest time between two snapshots of a nightly job that works, also if the clocks change.
const nightlyGap = 26 * time.Hour

// formatTime formats a time so that it can also be given as a moment.
func formatTime(t time.Time) string { return t.Local().Format("2006-01-02 15:04:05 -07:00") }

// Warn describes how a state that will be restored may differ from the cluster at a moment.
func Warn(w io.Writer, past *archive.Past, moment archive.Moment) {
	warnOfChanges(w, past, moment)
	describeUsers(w, past.Users)
}

// WarnOfDoubts prints why a restore would refuse the keys of a state that is only read.
func WarnOfDoubts(w io.Writer, state soundness.State) {
	for _, doubt := range state.Doubts() {
		text := doubt.Error()
		var loss interface{ Before() string }
		if errors.As(doubt, &loss) {
			text += ". The state before that is " + output.Quote(loss.Before())
		}
		fmt.Fprintf(w, "warning: %s\n", output.Clean(text))
	}
}

// warnOfChanges prints a warning if the state for a moment may lack changes.
func warnOfChanges(w io.Writer, past *archive.Past, moment archive.Moment) {
	if !past.Older.IsZero() {
		fmt.Fprintf(w, "warning: the last snapshot before this state is missing or damaged, so the one of %s was used: all keys are complete, but the members are those of that time\n", formatTime(past.Older))
	}

	s := past.State
	until := formatTime(s.Until)
	switch {
	case past.Newer != "":
		fmt.Fprintf(w, "warning: this state, of %s, may not be the last one of the cluster: %s has later objects, but lacks a snapshot or is not the newest timeline\n", until, past.Newer)
	case !moment.Time.After(s.Until):
	case past.Scheduled && moment.Time.Sub(s.Until) <= nightlyGap: // the user expects the last snapshot before that time
	case past.Thinned:
		fmt.Fprintf(w, "warning: archive prune has only kept this snapshot: changes after %s may be missing\n", until)
	case !s.Heard.IsZero():
		fmt.Fprintf(w, "warning: nothing was archived from %s to %s: changes from this period are missing here, and have a later date in the archive\n", until, formatTime(s.Heard))
	case past.Last:
		fmt.Fprintf(w, "warning: the archive ends at %s, before the requested time: later changes are missing\n", until)
	case (inventory.ArchiverStatus{Until: &s.Until}).Late(moment.Time):
		fmt.Fprintf(w, "warning: nothing seems to have been archived from %s until after the requested time: changes from this period are missing here, and have a later date in the archive\n", until)
	}
}

// describeUsers says which users a state has, unless they are known to be those of its moment.
func describeUsers(w io.Writer, users archive.UserSource) {
	source := "users, roles and passwords are those of the snapshot of " + formatTime(users.Taken)
	switch users.Auth {
	case archive.AuthOn:
		source += ", and authentication is on"
	case archive.AuthReady, archive.AuthOff:
		source += ", and authentication is off"
	}

	switch {
	case users.AuthLost:
		fmt.Fprintf(w, "warning: the cluster had AUTHENTICATION ENABLED, but the archive lacks its users: %s. "+
			"Before clients can connect, add the users again, and run etcdctl auth enable\n", source)
	case users.Certainty == archive.UsersDiffer:
		fmt.Fprintf(w, "warning: %s: the cluster had other ones at this point in time\n", source)
	case users.Certainty == archive.UsersChanging:
		fmt.Fprintf(w, "warning: %s: the cluster changed them at about this point in time\n", source)
	case users.Certainty == archive.UsersUnchecked:
		fmt.Fprintf(w, "%s: the archive does not show whether they had changed\n", source)
	}
}

// exactURL returns a URL that selects the same state again, also on another host.
func exactURL(url string, past *archive.Past, moment archive.Moment) string {
	if past.Users.ByTime {
		return url + "@" + moment.Time.UTC().Format(time.RFC3339Nano)
	}
	return fmt.Sprintf("%s@%s", url, archive.Moment{Revision: past.State.Revision})
}
