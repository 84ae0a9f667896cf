package datacopy

import (
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
)

func TestDoubtAbout(t *testing.T) {
	t.Parallel()
	const here, there, local = "https://10.0.0.1:2380", "https://10.0.0.2:2380", "http://localhost:2380"
	member := func(name, url string) schema.Member { return schema.Member{Name: name, PeerURLs: []string{url}} }
	for name, c := range map[string]struct {
		listed, own schema.Member
		want        Doubt
	}{
		"the same member":                  {member("cp1", here), member("cp1", here), ""},
		"the same member on the loopback":  {member("cp1", local), member("cp1", local), ""},
		"a member whose name is missing":   {member("", here), member("cp1", here), ""},
		"two etcds with the default flags": {member("default", local), member("default", local), Unproven},
		"the package of a distribution":    {member("cp1", local), member("cp1", here), Unproven},
		"an earlier name":                  {member("old", here), member("cp1", here), Unproven},
		"no manifest":                      {member("cp1", here), schema.Member{}, Unproven},
		"the unit of a package":            {member("cp1", here), member("default", local), Unproven},
		"another cluster":                  {member("calico", there), member("cp1", here), OtherCluster},
		"another etcd on the loopback":     {member("calico", local), member("cp1", local), OtherCluster},
	} {
		if got := DoubtAbout([]schema.Member{member("cp3", "https://10.0.0.3:2380"), c.listed}, c.own); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
