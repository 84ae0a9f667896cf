package archivecmd

import (
	"errors"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
)

func TestWarnOfUsers(t *testing.T) {
	for want, users := range map[string]archive.UserSource{
		"":                                 {Auth: archive.AuthOn},
		"is on: the cluster had other":     {Auth: archive.AuthOn, Certainty: archive.UsersDiffer},
		"is off: the cluster changed them": {Auth: archive.AuthReady, Certainty: archive.UsersChanging},
		"had AUTHENTICATION ENABLED":       {Auth: archive.AuthOff, Certainty: archive.UsersDiffer, AuthLost: true},
	} {
		var out strings.Builder
		Warn(&out, &archive.Past{Users: users}, archive.Moment{})
		if got := out.String(); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%+v: %q", users, got)
		}
	}
}

func TestRivalTimelineIsRefused(t *testing.T) {
	past := &archive.Past{Newer: "OTHER", Rival: true}
	if err := Check(&archive.Archive{}, "/archive", past, archive.Moment{}); !errors.Is(err, archive.ErrAmbiguous) {
		t.Errorf("the newest state: %v", err)
	}
	if err := Check(&archive.Archive{Sure: true}, "/archive", past, archive.Moment{}); err != nil {
		t.Errorf("@now: %v", err)
	}
}
