package staticpod

import (
	"os"
	"path/filepath"
	"testing"
)

// TestCache checks that a text is parsed once, and that neither a changed file nor a changed Pod leads to a wrong result.
func TestCache(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	var cache Cache
	read := func(name string) *Manifest {
		text := "apiVersion: v1\nkind: Pod\nmetadata: {name: " + name + "}\n"
		if err := os.WriteFile(filepath.Join(dir, "pod.yaml"), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		folder, err := cache.Read(dir)
		if err != nil {
			t.Fatal(err)
		}
		m := folder.Files[0].Manifest
		if m.Pod.Name != name {
			t.Errorf("the pod has the name %q, want %q", m.Pod.Name, name)
		}
		return m
	}

	first := read("a")
	first.Pod.Name = "changed"
	if read("a").doc != first.doc {
		t.Error("the same text was parsed again")
	}
	read("b")
}
