package notation_test

import (
	"fmt"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
)

func TestParseVersion(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"v3.5.16-eks-1-33-10": "3.5.16",
		"v3.5.6_vmware.3":     "3.5.6",
		"3.5.21-0-fips":       "3.5.21",
		"v1.30.1+vmware.1":    "1.30.1",
		"3.5.21.2":            "3.5.21",
		"3.6.0-rc.3-0":        "3.6.0-rc.3",
		"v3.8.0-alpha.0_x":    "3.8.0-alpha.0",
		"3.5.9-rcloud":        "3.5.9",
		"3.6":                 "<nil>",
		"stable-3.6.1":        "<nil>",
	} {
		if got := fmt.Sprint(notation.ParseVersion(text)); got != want {
			t.Errorf("%s is %s, want %s", text, got, want)
		}
	}
}

func TestVersionOfData(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ cluster, storage, want string }{
		{"3.5.0", "", "3.5"}, {"", "3.6.0", "3.6"}, {"3.6.0", "3.10.0", "3.10"}, {"3.7.0", "3.6.0", "3.7"}, {"3.0.0", "", ""}, {"", "", ""},
	} {
		if got := notation.VersionOfData(tc.cluster, tc.storage); got != tc.want {
			t.Errorf("%+v: got %q", tc, got)
		}
	}
}
