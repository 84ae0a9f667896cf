package arch

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// CheckImports returns the violations of the table by the packages of a module.
func CheckImports(g Graph, module string, table []Row) []string {
	rows := make(map[string]Row)
	for _, row := range table {
		rows[module+"/"+row.Package] = row
	}
	inside := func(path string) bool { return path == module || strings.HasPrefix(path, module+"/") }

	var findings []string
	for _, path := range slices.Sorted(maps.Keys(g)) {
		if !inside(path) {
			continue
		}
		row, known := rows[path]
		if !known {
			findings = append(findings, fmt.Sprintf("%s has no row: add it to the table in test/arch/table.go, on the lowest possible level", path))
			continue
		}
		for _, imported := range g[path].Imports {
			if name := strings.TrimPrefix(imported, module+"/"); inside(imported) && !slices.Contains(slices.Concat(row.May, anywhere()), name) {
				findings = append(findings, finding([]string{path, imported},
					"lower levels never import higher ones: move shared code down, or let "+row.Package+
						" declare the interface it needs; if the levels allow the import, add it to the row"))
			}
		}
		for _, ban := range row.Never {
			if chain := g.Chain(path, inside, ban.matches); chain != nil {
				findings = append(findings, finding(chain, ban.Instead))
			}
		}
	}
	for _, row := range table {
		if _, exists := g[module+"/"+row.Package]; !exists {
			findings = append(findings, fmt.Sprintf("%s has a row, but does not exist: remove the row from test/arch/table.go", row.Package))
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
