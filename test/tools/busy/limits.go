package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"slices"
	"strings"
)

// clocks contains the functions with which a test measures or limits time. Limits of minutes are ignored, because they
// only protect against hanging tests. Tests with testing/synctest are ignored, too, because their clock does not depend
// on the load.
var clocks = map[string]bool{
	"time.Since": true, "time.After": true, "time.NewTimer": true,
	"context.WithTimeout": true, "context.WithDeadline": true,
}

// limited returns the tests in a directory that measure or limit time, directly or through another function of the
// package.
func limited(dir string) ([]string, error) {
	files, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
	if err != nil {
		return nil, err
	}
	calls := make(map[string]map[string]bool) // by the name of the calling function
	for _, path := range files {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			return nil, err
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Body != nil {
				calls[f.Name.Name] = callsOf(f)
			}
		}
	}
	var tests []string
	for _, name := range slices.Sorted(maps.Keys(calls)) {
		if strings.HasPrefix(name, "Test") && name != "TestMain" && timed(calls, name, make(map[string]bool)) {
			tests = append(tests, name)
		}
	}
	return tests, nil
}

// callsOf returns the names of the functions that f calls, both with and without the package or receiver.
func callsOf(f *ast.FuncDecl) map[string]bool {
	calls := make(map[string]bool)
	ast.Inspect(f.Body, func(n ast.Node) bool {
		call, ok := n.(*ast.CallExpr)
		if !ok {
			return true
		}
		switch fun := call.Fun.(type) {
		case *ast.Ident:
			calls[fun.Name] = true
		case *ast.SelectorExpr:
			calls[fun.Sel.Name] = true
			if x, ok := fun.X.(*ast.Ident); ok {
				if name := x.Name + "." + fun.Sel.Name; !clocks[name] || !inMinutes(call) {
					calls[name] = true
				}
			}
		}
		return true
	})
	return calls
}

func inMinutes(call *ast.CallExpr) (is bool) {
	for _, arg := range call.Args {
		ast.Inspect(arg, func(n ast.Node) bool {
			unit, ok := n.(*ast.SelectorExpr)
			is = is || ok && unit.Sel.Name == "Minute"
			return true
		})
	}
	return is
}

// timed reports whether a function measures or limits time. seen contains the functions that were checked already.
func timed(calls map[string]map[string]bool, name string, seen map[string]bool) bool {
	if seen[name] || calls[name]["synctest.Test"] {
		return false
	}
	seen[name] = true
	for call := range calls[name] {
		if clocks[call] || timed(calls, call, seen) {
			return true
		}
	}
	return false
}
