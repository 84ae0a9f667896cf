package archive

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/archivecmd"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// archiveInstalled is the output of archive install -o json.
type archiveInstalled struct {
	cli.TypeMeta
	URL   string `json:"url"`
	Nodes int    `json:"nodes"`
	Ready int    `json:"ready"` // number of archivers that are ready

	Changed  bool     `json:"changed"`            // false: everything was already installed with these settings
	Archives []string `json:"archives,omitempty"` // each as NODE:/DIRECTORY, if each node has its own
	archiveOutlook

	PKI     *archivePKIKept `json:"pki,omitempty"`     // the certificates and keys that this command has stored
	ReadKey string          `json:"readKey,omitempty"` // file on this machine with a key that decrypts the archive

	target    hint.Target
	encrypted bool
	set       string            // the StatefulSet; "" for a control plane
	keepsPKI  bool              // the pods store the CAs when they change
	pkiStored bool              // keep-pki need not run again
	onlyOn    notation.NodePath // the directory of the archive, if it is on a disk of the only node
	heartbeat bool              // the archivers call a monitor
	copyFrom  string            // the one of Archives that the printed command copies
}

// setArchives sets the archives of the nodes that have their own. reached has the archives of the nodes that have answered.
func (a *archiveInstalled) setArchives(nodes []string, reached []*nodeapi.Bucket) {
	for _, node := range slices.Sorted(slices.Values(nodes)) {
		location := notation.NodePath{Node: node, File: archivepods.NormalURL(a.URL)}.String()
		a.Archives = append(a.Archives, location)
		if slices.ContainsFunc(reached, func(b *nodeapi.Bucket) bool { return b.URL() == location }) {
			a.copyFrom = cmp.Or(a.copyFrom, location)
		}
	}
}

func (a archiveInstalled) Words() string {
	var p output.Page
	switch {
	case a.Ready > 0 && a.Ready < a.Nodes:
		p.Line("archiving to %s on only %d of %d control-plane nodes", a.URL, a.Ready, a.Nodes)
	case a.Ready > 0 && len(a.Archives) > 1:
		p.Line("archiving to %s on each of %d control-plane nodes", a.URL, a.Nodes)
	case a.Ready > 0:
		p.Line("archiving to %s, from %s", a.URL, cmp.Or(a.set, output.Count(a.Nodes, "control-plane node")))
	default:
		p.Line("installed, to archive to %s", a.URL)
	}

	a.describe(&p, a.URL, time.Now())
	a.describePKI(&p)
	if a.heartbeat {
		p.Fact("Heartbeat:", "the archivers call your URL while the archive is current")
	}

	p.Section("To list the backups:")
	p.Command(hint.Plugin("archive status").For(a.target))
	copies := slices.ContainsFunc(a.Jobs, func(j archivepods.JobState) bool { return j.Kind == archivepods.CopyJob })
	if len(a.Archives) > 1 && !copies {
		p.Line("The backup is lost if all these nodes are. Copy it to this machine, now and regularly, always from the same node:")
		p.Command(archivepods.CopyHere(cmp.Or(a.copyFrom, a.Archives[0]), a.Jobs).Via(a.target.Flags).For(a.target))
	} else if a.onlyOn.Node != "" {
		p.Line("The backup is lost with %s. Copy it to this machine, now and regularly:", a.onlyOn.Node)
		p.Command(archivepods.CopyHere(a.onlyOn.String(), a.Jobs).Via(a.target.Flags).For(a.target))
	}
	a.describeKey(&p)
	return p.String()
}

// describeKey adds the key that must not stay in the cluster.
func (a archiveInstalled) describeKey(p *output.Page) {
	switch {
	case !a.encrypted:
	case a.ReadKey == "":
		p.Line("Nothing can be restored without the reading key, which was not found here. Check that you have it outside the cluster:")
		p.Command(archivecmd.ReadKeyFile)
	default:
		p.Line("Nothing can be restored without this key. Keep it safe, outside the cluster:")
		p.Command(a.ReadKey)
	}
}

// readKeyFile returns the absolute path of a file with a key for which the archivers encrypt, or "" if it finds none.
func (o *ArchiveInstallOptions) readKeyFile(ctx context.Context, in *installation) string {
	archivers, err := o.archiversKey(ctx, in)
	if err != nil {
		return ""
	}

	for _, file := range []string{o.Archives.KeyFile, archivecmd.ReadKeyFile} {
		info, err := os.Stat(file)
		if err != nil {
			continue
		}
		if !info.Mode().IsRegular() { // a pipe cannot be read again
			continue
		}

		key, _ := (&archivecmd.Access{KeyFile: file}).Key() // the zero Key reads nothing
		if key.Reads() && sharesHolder(key, archivers) {
			path, _ := filepath.Abs(file) // "" without a current directory
			return path
		}
	}
	return ""
}

// sharesHolder reports whether two keys encrypt for a common public key, under any name.
func sharesHolder(a, b archive.Key) bool {
	public := func(holder string) string { return holder[strings.LastIndexByte(holder, '=')+1:] }
	return slices.ContainsFunc(a.Holders(), func(own string) bool {
		return slices.ContainsFunc(b.Holders(), func(other string) bool { return public(own) == public(other) })
	})
}
