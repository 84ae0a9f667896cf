package arch

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Folders are paths relative to the module. Each includes the packages below it, except those that another entry of the
// same table names more closely.
type Folders []string

// Restriction has the packages that its folders must not import, not even through another package of the module.
type Restriction struct {
	Bans []Ban
	Folders
}

// Ban forbids a package, or with a trailing /... also all packages below it.
type Ban struct {
	Import  string
	Instead string
}

func (f Folders) list() []string { return f }

type entry interface{ list() []string }

// closest returns the index of the entry with the longest folder that contains a package, or -1.
func closest[E entry](table []E, module, path string) int {
	found := -1
	longest := 0
	for i, e := range table {
		for _, folder := range e.list() {
			if within(path, module+"/"+folder) && len(folder) > longest {
				found = i
				longest = len(folder)
			}
		}
	}
	return found
}

func within(path, folder string) bool { return strings.HasPrefix(path+"/", folder+"/") }

// packagesIn returns the sorted import paths in and below a folder.
func (g Graph) packagesIn(folder string) []string {
	all := slices.Sorted(maps.Keys(g))
	return slices.DeleteFunc(all, func(path string) bool { return !within(path, folder) })
}

// emptyFolders returns a finding for each folder of a table that has no package.
func emptyFolders[E entry](g Graph, module string, table []E) []string {
	var findings []string
	for _, e := range table {
		for _, folder := range e.list() {
			if len(g.packagesIn(module+"/"+folder)) == 0 {
				findings = append(findings, folder+" has no package: remove it from test/arch/table.go")
			}
		}
	}
	return findings
}

// CheckLevels returns the imports of a higher level, and the packages of a module that have no level.
func CheckLevels(g Graph, module string, levels []Folders) []string {
	findings := emptyFolders(g, module, levels)
	for _, path := range g.packagesIn(module) {
		own := closest(levels, module, path)
		if own < 0 {
			findings = append(findings, path+" has no level: move it into the folder of one, see docs/dev/architecture.md")
			continue
		}
		for _, imported := range g[path].Imports {
			if other := closest(levels, module, imported); other > own {
				instead := fmt.Sprintf("%s is below %s: move the shared code down, or declare an interface", levels[own], levels[other])
				findings = append(findings, finding([]string{path, imported}, instead))
			}
		}
	}
	return findings
}

// CheckRestrictions returns the violations of bans by the packages of a module.
func CheckRestrictions(g Graph, module string, restrictions []Restriction) []string {
	findings := emptyFolders(g, module, restrictions)
	inside := func(path string) bool { return within(path, module) }
	for _, path := range g.packagesIn(module) {
		i := closest(restrictions, module, path)
		if i < 0 {
			continue
		}
		for _, ban := range restrictions[i].Bans {
			if chain := g.Chain(path, inside, ban.matches); chain != nil {
				findings = append(findings, finding(chain, ban.Instead))
			}
		}
	}
	return findings
}

// CheckLinks returns the violations of bans by a program, through any dependency, also in other
// modules.
func CheckLinks(g Graph, program string, bans []Ban) []string {
	var findings []string
	everything := func(string) bool { return true }
	for _, ban := range bans {
		if chain := g.Chain(program, everything, ban.matches); chain != nil {
			findings = append(findings, finding(chain, ban.Instead))
		}
	}
	return findings
}

func finding(chain []string, instead string) string {
	return fmt.Sprintf("%s\n\tinstead: %s", strings.Join(chain, "\n\t-> "), instead)
}
