// Command typecheck checks that packages would compile for GOOS and GOARCH. It takes the arguments of "go list". Of
// other modules it only checks the declarations, so it takes seconds where the compiler takes many minutes.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcd-restore/etcd-restore/test/support/golist"
)

func main() {
	if err := check(context.Background(), ".", os.Args[1:]...); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// check returns all type errors in the selected packages of a module.
func check(ctx context.Context, module string, args ...string) error {
	packages, err := golist.Deps(ctx, module, args...)
	if err != nil {
		return err
	}
	var errs []error
	files, checked := token.NewFileSet(), map[string]*types.Package{"unsafe": types.Unsafe}
	for _, p := range packages {
		if checked[p.ImportPath] != nil || strings.HasSuffix(p.ImportPath, ".test") { // a generated main package
			continue
		}
		parsed := make([]*ast.File, len(p.GoFiles))
		for i, name := range p.GoFiles {
			parsed[i], err = parser.ParseFile(files, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
			if err != nil {
				return err
			}
		}
		config := types.Config{
			IgnoreFuncBodies: !p.Module.Main,
			Importer:         importer{p, checked},
			Sizes:            types.SizesFor("gc", build.Default.GOARCH),
			Error:            func(err error) { errs = append(errs, err) },
		}
		path, _, _ := strings.Cut(p.ImportPath, " ")
		checked[p.ImportPath], _ = config.Check(path, files, parsed, nil) // Error has received the errors
	}
	return errors.Join(errs...)
}

// importer finds the imports of a package among the checked packages.
type importer struct {
	of      golist.Package
	checked map[string]*types.Package
}

// Import implements types.Importer.
func (i importer) Import(path string) (*types.Package, error) {
	if p := i.checked[cmp.Or(i.of.ImportMap[path], path)]; p != nil {
		return p, nil
	}
	return nil, errors.New("go list does not name it")
}
