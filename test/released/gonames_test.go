package main

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func importsOfToday(t *testing.T, packages ...string) *imports {
	t.Helper()
	today, err := newImports(t.Context(), root, packages...)
	if err != nil {
		t.Fatal(err)
	}
	return today
}

// compile compiles the program in a directory with the current packages. It returns the declarations that the program
// uses, and the errors.
func compile(t *testing.T, folder string, today *imports) (used map[types.Object]bool, broken []string) {
	t.Helper()
	paths, err := filepath.Glob(folder + "/*.go")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no program in %s: %v", folder, err)
	}
	fset := token.NewFileSet()
	var files []*ast.File
	for _, path := range paths {
		file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, file)
	}
	lines := map[token.Position]bool{}
	compiler := types.Config{Importer: today, Error: func(err error) {
		var e types.Error
		errors.As(err, &e)
		at := fset.Position(e.Pos)
		name := strings.ReplaceAll(strings.TrimSuffix(filepath.Base(at.Filename), ".go"), "_", "/")
		// Only the first error of a line counts: the others follow from it.
		at.Column, at.Offset = 0, 0
		if finding := name + ": " + e.Msg; !lines[at] && !slices.Contains(broken, finding) {
			broken = append(broken, finding)
		}
		lines[at] = true
	}}
	info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
	_, _ = compiler.Check("released", fset, files, info) // Error has received the errors
	used = map[types.Object]bool{}
	for _, o := range info.Uses {
		used[o] = true
	}
	return used, broken
}

// TestBrokenGoNames checks that uses of missing or changed names are found.
func TestBrokenGoNames(t *testing.T) {
	t.Parallel()
	want := []string{
		"pkg/journal: undefined: journal.Gone",
		"pkg/journal: cannot use journal.Plans (value of type func(folder string) string) as func(string) []string value in variable declaration",
		"pkg/journal: (*journal.Run).Gone undefined (type *journal.Run has no field or method Gone)",
		"pkg/journal: cannot convert new(journal.Event) (value of type *journal.Event) to type *int",
		"pkg/journal: File.Gone undefined (type journal.File has no field or method Gone)",
		"pkg/journal: cannot use &File.UID (value of type *int) as *string value in argument to is[string]",
		"pkg/gone: could not import github.com/etcd-restore/etcd-restore/pkg/gone (no such package)",
	}
	_, got := compile(t, "testdata/broken", importsOfToday(t, "./pkg/journal"))
	slices.Sort(want)
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
