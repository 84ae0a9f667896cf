// Package arch checks the architecture: which packages a package may import, which
// packages may print, where state is allowed, and that no code decides by the wording of an error. The table in
// table.go has the rules for imports.
// A failure names the import chain or line, and what to do instead.
package arch
