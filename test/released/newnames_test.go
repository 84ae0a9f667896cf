package main

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// newGoNames returns the packages, exported names, methods and fields that the program of the release has not used.
// A new package or type is one finding, regardless of its content.
func newGoNames(t *testing.T, used map[types.Object]bool, today *imports) (found []string) {
	t.Helper()
	imported := map[string]bool{}
	for o := range used {
		if name, ok := o.(*types.PkgName); ok {
			imported[name.Imported().Path()] = true
		}
	}
	var members []typeMember
	for _, path := range today.ours {
		dir := strings.TrimPrefix(path, module)
		if !imported[path] {
			found = append(found, dir+": new")
			continue
		}
		pkg, err := today.Import(path)
		kit.Must(t, err)
		for _, name := range pkg.Scope().Names() {
			o := pkg.Scope().Lookup(name)
			if !o.Exported() {
				continue
			}
			if !used[o] {
				found = append(found, dir+"."+name+": new")
			} else if _, isType := o.(*types.TypeName); isType {
				members = append(members, membersOf(dir+"."+name, o.Type())...)
			}
		}
	}
	return append(found, newMembers(used, members)...)
}

// typeMember is a method or a field.
type typeMember struct {
	types.Object
	owner string // the exported type that has it, such as "pkg/journal.Run"
	depth int    // 1: the owner declares it; 2: a type that the owner embeds declares it
}

// membersOf returns the members of a type that can need an exception. It follows one level of embedding, as goNames
// does.
func membersOf(owner string, t types.Type) (members []typeMember) {
	candidates := fieldsWithoutJSON(t)
	if s, ok := t.Underlying().(*types.Struct); ok {
		for f := range s.Fields() {
			if f.Embedded() {
				candidates = append(candidates, fieldsWithoutJSON(pointedTo(f.Type()))...)
			}
		}
	}
	if !types.IsInterface(t) {
		t = types.NewPointer(t)
	}
	for m := range types.NewMethodSet(t).Methods() {
		candidates = append(candidates, m.Obj())
	}
	for _, o := range candidates {
		ours := o.Pkg() != nil && strings.HasPrefix(o.Pkg().Path(), module)
		if !ours || !o.Exported() {
			continue
		}
		selected, index, _ := types.LookupFieldOrMethod(t, true, nil, o.Name()) // another member can hide o
		if selected == o && len(index) <= 2 {
			members = append(members, typeMember{Object: o, owner: owner, depth: len(index)})
		}
	}
	return members
}

// fieldsWithoutJSON returns the fields of a struct that have no JSON tag, or the tag "-". The other fields need no
// exception, because results and files may get new fields, and encoding/json only sees exported ones. After their
// release, the program in testdata keeps their Go names, and promises.txt their names in results.
func fieldsWithoutJSON(t types.Type) (fields []types.Object) {
	s, ok := t.Underlying().(*types.Struct)
	if !ok {
		return nil
	}
	for i := range s.NumFields() {
		if tag := reflect.StructTag(s.Tag(i)).Get("json"); tag == "" || tag == "-" {
			fields = append(fields, s.Field(i))
		}
	}
	return fields
}

// newMembers returns one finding for each member that is not used. If several types have the member, it prefers the
// type that declares it.
func newMembers(used map[types.Object]bool, members []typeMember) (found []string) {
	slices.SortStableFunc(members, func(a, b typeMember) int { return a.depth - b.depth })
	reported := map[types.Object]bool{}
	for _, m := range members {
		if !used[m.Object] && !reported[m.Object] {
			reported[m.Object] = true
			found = append(found, m.owner+"."+m.Name()+": new")
		}
	}
	return found
}

// TestNewGoNames checks that exported names are found that the program does not use.
func TestNewGoNames(t *testing.T) {
	t.Parallel()
	today := importsOfToday(t, "./pkg/journal", "./pkg/workflow")
	used, _ := compile(t, "testdata/broken", today)
	found := newGoNames(t, used, today)
	for name, want := range map[string]bool{
		"pkg/workflow: new":       true,
		"pkg/journal.Open: new":   true,
		"pkg/journal.Run: new":    false,
		"pkg/journal.digest: new": false,
	} {
		if slices.Contains(found, name) != want {
			t.Errorf("%s: %v, want %v", name, !want, want)
		}
	}
}

// TestNewMembers records a release of a small package, and checks which members of its next version are found.
func TestNewMembers(t *testing.T) {
	t.Parallel()
	before := loadShop(t, "before.go")
	after := loadShop(t, "after.go")
	want := []string{
		"pkg/shop.Cart.Promoted: new",
		"pkg/shop.Cart.PromotedMethod: new",
		"pkg/shop.Coupon: new",
		"pkg/shop.Item.ByPointer: new",
		"pkg/shop.Item.ByValue: new",
		"pkg/shop.Item.NotInJSON: new",
		"pkg/shop.Item.Owner: new",
		"pkg/shop.Price.String: new",
	}
	if diff := cmp.Diff(want, addedSince(t, before, after)); diff != "" {
		t.Error(diff)
	}
	if found := addedSince(t, after, after); len(found) > 0 {
		t.Errorf("still new after their release: %q", found)
	}
}

// loadShop returns a version of the package in testdata/shop.
func loadShop(t *testing.T, name string) *types.Package {
	t.Helper()
	fset := token.NewFileSet()
	file, err := parser.ParseFile(fset, filepath.Join("testdata", "shop", name), nil, parser.SkipObjectResolution)
	kit.Must(t, err)
	pkg, err := new(types.Config).Check(module+"pkg/shop", fset, []*ast.File{file}, nil)
	kit.Must(t, err)
	return pkg
}

// addedSince returns the sorted findings for the current version of a package.
func addedSince(t *testing.T, released, current *types.Package) []string {
	t.Helper()
	source, err := uses(released, map[string]*types.TypeName{})
	kit.Must(t, err)
	dir := t.TempDir()
	kit.Must(t, os.WriteFile(filepath.Join(dir, "released.go"), []byte(common), 0o600))
	kit.Must(t, os.WriteFile(filepath.Join(dir, fileOf(released.Path())), source, 0o600))

	today := &imports{Importer: onePackage{current}, ours: []string{current.Path()}}
	used, broken := compile(t, dir, today)
	found := append(broken, newGoNames(t, used, today)...)
	slices.Sort(found)
	return found
}

// onePackage is an importer that returns the same package for every path.
type onePackage struct{ pkg *types.Package }

func (o onePackage) Import(string) (*types.Package, error) { return o.pkg, nil }
