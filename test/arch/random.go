package arch

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"strings"
)

// CheckRandom returns the calls in a test file that use random numbers without a seed: a failure
// could not be reproduced. rand.Reader is allowed, because it is only used for keys and certificates, whose values
// do not matter.
func CheckRandom(path string) (findings []string, err error) {
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, path, nil, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	random := map[string]bool{} // names of packages
	for _, i := range file.Imports {
		if p := strings.Trim(i.Path.Value, `"`); p == "crypto/rand" || strings.HasPrefix(p, "math/rand") {
			name := "rand"
			if i.Name != nil {
				name = i.Name.Name
			}
			random[name] = true
		}
	}
	ast.Inspect(file, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok && lacksSeed(call, random) {
			findings = append(findings, fmt.Sprintf("%s: %s has no seed\n\tinstead: sample.Rand(t)", fset.Position(call.Pos()), types.ExprString(call.Fun)))
		}
		return true
	})
	return findings, nil
}

// lacksSeed reports whether a call gives other numbers in each run. random contains the names of packages.
func lacksSeed(call *ast.CallExpr, random map[string]bool) bool {
	f, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return false
	}
	switch pkg := types.ExprString(f.X); {
	case pkg == "quick" && strings.HasPrefix(f.Sel.Name, "Check"): // without Config.Rand, it uses the clock
		return !mentions(call, "Rand")
	case !random[pkg]:
		return false
	case strings.HasPrefix(f.Sel.Name, "New"):
		return mentions(call, "Now") || mentions(call, "Getpid")
	}
	return true
}

// mentions reports whether a call contains an identifier.
func mentions(call *ast.CallExpr, name string) bool {
	for n := range ast.Preorder(call) {
		if id, ok := n.(*ast.Ident); ok && id.Name == name {
			return true
		}
	}
	return false
}
