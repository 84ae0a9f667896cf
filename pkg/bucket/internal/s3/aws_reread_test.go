package s3

import (
	"testing"
	"time"
)

// TestReread checks when credentials without an expiry time are read again.
func TestReread(t *testing.T) {
	t.Parallel()
	env := map[string]string{
		"HOME": t.TempDir(), "AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": "key", "AWS_EC2_METADATA_DISABLED": "true",
	}
	c := &Credentials{Getenv: func(name string) string { return env[name] }}
	before := time.Now()
	if _, err := c.Retrieve(); err != nil {
		t.Fatal(err)
	}
	for now, expired := range map[time.Time]bool{before.Add(reread): false, time.Now().Add(reread + time.Second): true} {
		if c.CurrentTime = func() time.Time { return now }; c.IsExpired() != expired {
			t.Errorf("after %s, expired is %t", now.Sub(before), !expired)
		}
	}
}
