package nodesetup

import "testing"

func TestCanCreate(t *testing.T) {
	t.Parallel()
	image := Image{Repository: "mirror", Tag: "3.6.5-0"}
	quota := map[string]string{"quota-backend-bytes": "8589934592", "data-dir": "/data"}
	for name, tc := range map[string]struct {
		m    Manifest
		want bool
	}{
		"image and flags":     {Manifest{Image: image, Flags: quota}, true},
		"no tag":              {Manifest{Image: Image{Repository: "mirror"}, Flags: quota}, false},
		"no flags":            {Manifest{Image: image}, false},
		"a mounted file":      {Manifest{Image: image, Flags: map[string]string{"cert-file": DefaultCertificates + "/etcd/own.crt"}}, true},
		"a file elsewhere":    {Manifest{Image: image, Flags: map[string]string{"cert-file": "/etc/ssl/own.crt"}}, false},
		"a file in a setting": {Manifest{Image: image, Flags: map[string]string{"auth-token": "jwt,priv-key=/etc/jwt.key"}}, false},
		"a WAL elsewhere":     {Manifest{Image: image, Flags: map[string]string{"wal-dir": "wal"}}, false},
	} {
		var s *Setup
		if got := s.CanCreate(tc.m); got != tc.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
