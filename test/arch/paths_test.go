//go:build integration

package arch

import (
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// localPaths returns the packages and functions that use filepath on the workstation, for its own files.
func localPaths() []string {
	const cli, procedures = "plugins/etcdrestore/internal/cli.", "pkg/cluster/"
	return []string{
		"pkg/link/nodeprogram", "pkg/bucket/internal/s3", "pkg/base/durable",
		"pkg/snapshot", "pkg/storage/datadir", "plugins/internal/archivecmd", "pkg/snapshot/savefile",
		"pkg/run/noderebuild.inCopy", "pkg/run/noderebuild.Plan.missingFor", "pkg/run/noderestore.Decide", "pkg/host/staticpod.Cache.Read", "pkg/host/staticpod.File.isNamed",
		"pkg/base/disk", "pkg/base/scratch", "pkg/base/secretpath", "pkg/archive.Archive.cachePath", "pkg/link/ssh.link",
		cli + "ClusterOptions.wrongKubeconfig", cli + "Options.OpenHosts", cli + "hostsFile", cli + "Options.noKubeconfig", cli + "Machine", cli + "inNode",
		cli + "source", cli + "localPath",
		"plugins/etcdrestore/internal/cluster.HostsOptions.Run", "plugins/etcdrestore/internal/cluster.inSet.oldData",
		"plugins/etcdrestore/internal/cluster.procedure.compact",
		"plugins/etcdrestore/internal/cluster.recovering.withPlan", procedures + "remedy.Remember", procedures + "remedy.recordOf",
		procedures + "fleet.SendSecret", procedures + "fleet.Loan.fetch", procedures + "fleet.Loan.takeOver",
		procedures + "fleet.Loan.Save", procedures + "fleet.hasDownload", "pkg/kube/undo",
		"pkg/storage/wrapping", "plugins/etcdrestore/internal/object.mayBeSnapshot",
		"plugins/etcdrestore/internal/archive.ArchiveInstallOptions.readKeyFile",
	}
}

// localWork returns the packages and declarations that only work on the machine on which they run, with all that they call.
func localWork() []string {
	return []string{
		"plugins/etcdrestore/internal/node", "plugins/snapshotx", "pkg/backup/archiver", "pkg/backup/drill.Run", "pkg/host/journal.List",
		"pkg/bucket/internal/directory", "pkg/restore/evidence.LeftInLog", "pkg/host/kubeadm.Node", "pkg/run/noderun.OldDirs",
		"pkg/run/noderestore.machine",     // the workstation only lists the names of steps
		"pkg/cluster/archivers.NewKeeper", // it runs in a pod on the node
	}
}

// TestPathsOfNodes checks that the workstation uses filepath only for its own files, because on Windows it would put
// backslashes into the paths of nodes. It follows all references from the plugin's commands and procedures.
func TestPathsOfNodes(t *testing.T) {
	t.Parallel()
	refs := readReferences(t, load(t))
	from := map[string]string{}
	var queue []string
	for _, name := range slices.Sorted(maps.Keys(refs)) {
		if strings.HasPrefix(name, "plugins/etcdrestore/internal/") || strings.HasPrefix(name, "pkg/cluster/") {
			from[name], queue = "", append(queue, name)
		}
	}
	unused := slices.Concat(localPaths(), localWork())
	listed := func(list []string, name string) bool {
		covers := func(entry string) bool { return strings.HasPrefix(name+".", entry+".") }
		if !slices.ContainsFunc(list, covers) {
			return false
		}
		unused = slices.DeleteFunc(unused, covers)
		return true
	}
	for ; len(queue) > 0; queue = queue[1:] {
		name := queue[0]
		if listed(localWork(), name) {
			continue
		}
		if slices.Contains(refs[name], "path/filepath") && !listed(localPaths(), name) {
			chain := name
			for at := from[name]; at != ""; at = from[at] {
				chain += " <- " + filepath.Base(at)
			}
			t.Errorf("filepath on the workstation: %s\n\tinstead: package path for the files of nodes; or add it to localPaths", chain)
		}
		for _, next := range refs[name] {
			if _, seen := from[next]; !seen {
				from[next], queue = name, append(queue, next)
			}
		}
	}
	if len(unused) > 0 {
		t.Errorf("the lists do not need %q any more", unused)
	}
}

// references has the functions and the packages that each function of the module refers to. A method of an interface refers to
// all its implementations.
type references map[string][]string

func readReferences(t *testing.T, g Graph) references {
	t.Helper()
	m := &module{t: t, graph: g, standard: importer.Default(), files: token.NewFileSet(), packages: map[string]*types.Package{}, refs: references{}}
	_, err := m.Import(Module + "/plugins/etcdrestore")
	kit.Must(t, err)
	for _, abstract := range m.methods {
		if wanted, is := abstract.Signature().Recv().Type().Underlying().(*types.Interface); is {
			for _, concrete := range m.methods {
				if concrete.Name() == abstract.Name() && types.Implements(concrete.Signature().Recv().Type(), wanted) {
					m.refs[nameOf(abstract)] = append(m.refs[nameOf(abstract)], nameOf(concrete))
				}
			}
		}
	}
	return m.refs
}

// module checks the types of this module's packages, without reading other modules.
type module struct {
	t        *testing.T
	graph    Graph
	standard types.Importer
	files    *token.FileSet
	packages map[string]*types.Package
	methods  []*types.Func
	refs     references
}

// Import implements types.Importer.
func (m *module) Import(path string) (*types.Package, error) {
	if first, _, _ := strings.Cut(path, "/"); !strings.Contains(first, ".") {
		return m.standard.Import(path)
	} else if !strings.HasPrefix(path, Module) {
		return noImporter{}.Import(path)
	}
	if p := m.packages[path]; p != nil {
		return p, nil
	}
	var files []*ast.File
	for _, name := range m.graph[path].GoFiles {
		file, err := parser.ParseFile(m.files, filepath.Join(m.graph[path].Dir, name), nil, parser.SkipObjectResolution)
		kit.Must(m.t, err)
		files = append(files, file)
	}
	info := &types.Info{Defs: map[*ast.Ident]types.Object{}, Uses: map[*ast.Ident]types.Object{}}
	m.packages[path], _ = (&types.Config{Importer: m, Error: func(error) {}}).Check(path, m.files, files, info)
	for _, defined := range info.Defs {
		if f, is := defined.(*types.Func); is && f.Signature().Recv() != nil {
			m.methods = append(m.methods, f)
		}
	}
	for _, file := range files {
		for _, decl := range file.Decls {
			if f, is := decl.(*ast.FuncDecl); is {
				m.refs.add(f, info)
			}
		}
	}
	return m.packages[path], nil
}

func (r references) add(f *ast.FuncDecl, info *types.Info) {
	name := nameOf(info.Defs[f.Name].(*types.Func))
	for n := range ast.Preorder(f) {
		id, _ := n.(*ast.Ident)
		switch used := info.Uses[id].(type) {
		case *types.Func:
			r[name] = append(r[name], nameOf(used))
		case *types.PkgName:
			r[name] = append(r[name], used.Imported().Path())
		}
	}
}

// nameOf returns PACKAGE.FUNCTION or PACKAGE.TYPE.METHOD.
func nameOf(f *types.Func) string {
	name := strings.TrimPrefix(strings.TrimLeft(f.Origin().FullName(), "(*"), Module+"/")
	return strings.Replace(name, ")", "", 1)
}
