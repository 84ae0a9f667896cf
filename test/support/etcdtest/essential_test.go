package etcdtest

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"
)

// TestEssentialExist checks that a renamed test does not silently leave "make test".
func TestEssentialExist(t *testing.T) {
	t.Parallel()
	for pkg, names := range essential {
		files, err := filepath.Glob(filepath.Join("../../..", pkg, "*_test.go"))
		must(t, err)
		var source []byte
		for _, file := range files {
			text, err := os.ReadFile(file)
			must(t, err)
			source = append(source, text...)
		}
		for _, name := range names {
			if !bytes.Contains(source, []byte("\nfunc "+name+"(")) {
				t.Errorf("essential.go names %s, which is not a test of %s", name, pkg)
			}
		}
	}
}
