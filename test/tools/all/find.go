package main

import (
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/doc"
	"go/parser"
	"go/token"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// commonTag is the build tag that the Makefile always sets. Without it, packages would be compiled once more.
const commonTag = "grpcnotrace"

// findTests returns the tests of the module in root: those that need no build tag, and those that need one of tags.
func findTests(ctx context.Context, root string, tags ...string) (tests []test, err error) {
	byFile := map[string][]string{}
	for _, tag := range append([]string{""}, tags...) {
		listed, err := output(ctx, root, "go", "list", "-e", "-find", "-tags", tag+","+commonTag, "-json=Dir,ImportPath,Module,TestGoFiles,XTestGoFiles", "./...")
		if err != nil {
			return nil, err
		}
		for decoder := json.NewDecoder(strings.NewReader(listed)); decoder.More(); {
			var p struct {
				Dir, ImportPath           string
				Module                    struct{ Path string }
				TestGoFiles, XTestGoFiles []string
			}
			if err := decoder.Decode(&p); err != nil {
				return nil, fmt.Errorf("read the output of go list: %w", err)
			}
			var added []string // by this tag
			siblings := 0
			for _, file := range slices.Concat(p.TestGoFiles, p.XTestGoFiles) {
				file = filepath.Join(p.Dir, file)
				if _, seen := byFile[file]; !seen {
					if byFile[file], err = testsIn(file); err != nil {
						return nil, err
					}
					added = append(added, byFile[file]...)
				}
				siblings += len(byFile[file])
			}
			dir := "." + strings.TrimPrefix(p.ImportPath, p.Module.Path)
			for _, name := range added {
				tests = append(tests, test{dir: dir, importPath: p.ImportPath, name: name, tag: tag, siblings: siblings})
			}
		}
	}
	return tests, nil
}

var testName = regexp.MustCompile(`^(Test|Fuzz)($|\P{Ll})`)

// testsIn returns the functions of a file that go test runs: tests, fuzz tests, and examples with an output.
func testsIn(path string) (names []string, err error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	for _, d := range file.Decls {
		if f, ok := d.(*ast.FuncDecl); ok && f.Recv == nil && f.Name.Name != "TestMain" && testName.MatchString(f.Name.Name) {
			names = append(names, f.Name.Name)
		}
	}
	for _, e := range doc.Examples(file) {
		if e.Output != "" || e.EmptyOutput {
			names = append(names, "Example"+e.Name)
		}
	}
	return names, nil
}
