package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strings"
)

// TextDecision is a place where code searches or compares the text of an error or a hint.
type TextDecision struct {
	File     string // without its directory
	Function string
	Line     int
	Expr     string
}

var (
	// textField matches the names of fields that contain the text of an error or a hint.
	textField = regexp.MustCompile(`(Error|Hint|Trouble|Remedy|Says|Lost|Absent|Next|What|Message|Note)$`)
	// textCall matches calls that return such a text.
	textCall = regexp.MustCompile(`(\.Error|\.Hint|HintOf|^hint\.Of)$`)
	// search matches the functions and methods that search a text.
	search = regexp.MustCompile(`^strings\.(Contains|Has|Cut|Index|LastIndex|EqualFold)|\.(MatchString|FindString|FindAllString)\w*$`)
	// layout matches arguments that only split a text into lines or sentences.
	layout = regexp.MustCompile(`^["'](\\n|\.| )["']$`)
)

// FindTextDecisions returns the places in a package that decide by the text of an error or a hint. It follows such a
// text through the variables, parameters and results of the package, but not into other packages or struct fields.
func FindTextDecisions(p *Package) ([]TextDecision, error) {
	fset := token.NewFileSet()
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(fset, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	t := &texts{
		info:  types.Info{Uses: map[*ast.Ident]types.Object{}, Defs: map[*ast.Ident]types.Object{}},
		marks: map[types.Object]bool{},
	}
	conf := types.Config{Importer: noImporter{}, Error: func(error) {}}
	_, _ = conf.Check(p.ImportPath, fset, files, &t.info) // it fails, because the imports are not loaded
	for known := -1; known < len(t.marks); {
		known = len(t.marks)
		inspectFunctions(files, t.follow)
	}
	var found []TextDecision
	inspectFunctions(files, func(in *ast.FuncDecl, n ast.Node) {
		if expr := t.decision(n); expr != nil {
			at := fset.Position(n.Pos())
			found = append(found, TextDecision{filepath.Base(at.Filename), in.Name.Name, at.Line, types.ExprString(expr)})
		}
	})
	return found, nil
}

// inspectFunctions calls visit for each node in the functions of files.
func inspectFunctions(files []*ast.File, visit func(in *ast.FuncDecl, n ast.Node)) {
	for _, file := range files {
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok {
				ast.Inspect(f, func(n ast.Node) bool { visit(f, n); return true })
			}
		}
	}
}

// texts tracks where the texts of errors and hints are.
type texts struct {
	info  types.Info
	marks map[types.Object]bool // variables that contain such a text, and functions that return one
}

// object returns what a name or a selector refers to, or nil.
func (t *texts) object(e ast.Expr) types.Object {
	switch e := e.(type) {
	case *ast.Ident:
		return t.info.ObjectOf(e)
	case *ast.SelectorExpr:
		return t.info.ObjectOf(e.Sel)
	}
	return nil
}

// follow marks the variable, parameter or function that receives a text in n.
func (t *texts) follow(in *ast.FuncDecl, n ast.Node) {
	mark := func(o types.Object, from ast.Expr) {
		if o != nil && t.isText(from) {
			t.marks[o] = true
		}
	}
	switch n := n.(type) {
	case *ast.AssignStmt:
		for i, target := range n.Lhs {
			if name, ok := target.(*ast.Ident); ok {
				mark(t.object(name), n.Rhs[min(i, len(n.Rhs)-1)])
			}
		}
	case *ast.RangeStmt:
		mark(t.object(n.Key), n.X)
		mark(t.object(n.Value), n.X)
	case *ast.ReturnStmt:
		if len(n.Results) == 1 {
			mark(t.object(in.Name), n.Results[0])
		}
	case *ast.CallExpr:
		if f, ok := t.object(n.Fun).(*types.Func); ok {
			params := f.Signature().Params()
			for i, arg := range n.Args[:min(len(n.Args), params.Len())] {
				mark(params.At(i), arg)
			}
		}
	}
}

// isText reports whether an expression contains the text of an error or a hint.
func (t *texts) isText(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.Ident:
		return t.marks[t.object(e)]
	case *ast.SelectorExpr:
		_, constant := t.object(e).(*types.Const)
		return !constant && textField.MatchString(e.Sel.Name)
	case *ast.ParenExpr:
		return t.isText(e.X)
	case *ast.SliceExpr:
		return t.isText(e.X)
	case *ast.BinaryExpr:
		return e.Op == token.ADD && (t.isText(e.X) || t.isText(e.Y))
	case *ast.CallExpr:
		name := types.ExprString(e.Fun)
		derives := strings.HasPrefix(name, "strings.") || name == "cmp.Or"
		return textCall.MatchString(name) || t.marks[t.object(e.Fun)] || derives && len(e.Args) > 0 && t.isText(e.Args[0])
	}
	return false
}

// isWording reports whether an expression is a text in the source code: a string other than "", a constant, or the
// text of a sentinel.
func (t *texts) isWording(e ast.Expr) bool {
	switch e := e.(type) {
	case *ast.BasicLit:
		return e.Kind == token.STRING && len(e.Value) > len(`""`)
	case *ast.CallExpr:
		return sentinelText.MatchString(types.ExprString(e))
	}
	c, ok := t.object(e).(*types.Const)
	return ok && c.Type() == types.Typ[types.UntypedString]
}

var sentinelText = regexp.MustCompile(`(\b[Ee]rr[A-Z]\w*|^context\.\w+)\.Error\(\)$`)

// decision returns the expression in n that decides by a text, or nil.
func (t *texts) decision(n ast.Node) ast.Expr {
	switch n := n.(type) {
	case *ast.CallExpr:
		if len(n.Args) == 0 || !search.MatchString(types.ExprString(n.Fun)) {
			return nil
		}
		last := n.Args[len(n.Args)-1]
		if t.isText(n.Args[0]) && !layout.MatchString(types.ExprString(last)) || sentinelText.MatchString(types.ExprString(last)) {
			return n
		}
	case *ast.BinaryExpr:
		compares := n.Op == token.EQL || n.Op == token.NEQ
		if compares && (t.matches(n.X, n.Y) || t.matches(n.Y, n.X)) {
			return n
		}
	case *ast.SwitchStmt:
		for _, clause := range n.Body.List {
			for _, value := range clause.(*ast.CaseClause).List {
				if t.matches(n.Tag, value) {
					return n.Tag
				}
			}
		}
	}
	return nil
}

// matches reports whether a comparison of two expressions compares the text of an error with a wording.
func (t *texts) matches(text, wording ast.Expr) bool { return t.isText(text) && t.isWording(wording) }
