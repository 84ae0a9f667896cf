package notation

import "testing"

func TestIsLoopbackURL(t *testing.T) {
	t.Parallel()
	for url, want := range map[string]bool{
		"http://localhost:2380":           true,
		"http://LOCALHOST:2380":           true,
		"https://127.0.0.1:2380":          true,
		"https://127.0.1.1":               true,
		"https://[::1]:2380":              true,
		"https://[0:0:0:0:0:0:0:1]:2380":  true,
		"https://[::ffff:127.0.0.1]:2380": true,
		"https://127.example.com:2380":    false,
		"https://[fd00::1]:2380":          false,
		"https://0.0.0.0:2380":            false,
		"https://[::1":                    false,
		"":                                false,
	} {
		if got := IsLoopbackURL(url); got != want {
			t.Errorf("IsURL(%q) = %v", url, got)
		}
	}
}
