// Package golist asks the go command which packages a build consists of. It compiles nothing.
package golist

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os/exec"
)

// Package is a part of the output of "go list -json".
type Package struct {
	ImportPath string // followed by " [p.test]" if the package is compiled for the tests of p
	Dir        string
	GoFiles    []string // relative to Dir, unless the go command has generated them
	Imports    []string
	ImportMap  map[string]string // from a path in the source to the ImportPath, where they differ
	Module     struct {
		Path string
		Main bool
	}
}

// Deps returns the packages that args select in a module, and all that they import. Each package follows its imports.
func Deps(ctx context.Context, module string, args ...string) ([]Package, error) {
	list := []string{"list", "-C", module, "-deps", "-json=ImportPath,Dir,GoFiles,Imports,ImportMap,Module"}
	cmd := exec.CommandContext(ctx, "go", append(list, args...)...)
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s", cmd, err, &stderr)
	}
	var all []Package
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p Package
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("%s: %w", cmd, err)
		}
		all = append(all, p)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s: no package matches", cmd)
	}
	return all, nil
}
