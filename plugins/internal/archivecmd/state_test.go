package archivecmd

import (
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
