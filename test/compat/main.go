// Command compat writes testdata/promises.txt: the interfaces of the current commit that later versions have to keep. Its
// tests fail if one of them is missing or has changed, or if data that a release has stored no longer opens.
package main

import (
	"fmt"
	"os"
	"path/filepath"
)

func main() {
	if err := write("."); err != nil {
		fmt.Fprintln(os.Stderr, "compat:", err)
		os.Exit(1)
	}
}

func write(root string) error {
	all, err := newPromises(root, false)
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(root, "test", "compat", "testdata", "promises.txt"), all.text(), 0o644)
}
