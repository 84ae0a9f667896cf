package results

import (
	"fmt"

	"github.com/etcd-restore/etcd-restore/internal/base/rules"
	"github.com/etcd-restore/etcd-restore/internal/protocol/nodeapi"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/page"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// SavedReport is the output of node save -o json.
type SavedReport struct {
	cli.TypeMeta
	nodeapi.Saved

	Program string `json:"-"` // name of the program for the user
	Managed bool   `json:"-"` // a distribution manages etcd, so its own command restores the snapshot
	NoEtcd  bool   `json:"-"` // etcd runs on other hosts, so this node cannot restore the snapshot
}

// Words returns the result as text for the user.
func (r SavedReport) Words() string {
	var p page.Page
	p.Line("Snapshot saved at %s", r.Path)
	from := "the live member at " + r.Endpoint
	if r.Salvage != nil {
		from = "the data directory " + r.Salvage.Dir + " of a member that is not running"
	}
	p.Fact("from", "%s", from)
	p.Fact("member", "%s", page.Joined(" ", r.MemberName, page.Parens(r.MemberID)))
	p.Fact("revision", "%d, %s, %s", r.Revision, page.Count(r.TotalKey, "key"), output.Size(r.Size))
	p.Fact("db sha256", "%s", r.SHA256)
	if !r.Kubernetes {
		p.Fact("note", "it has no Kubernetes keys")
	}
	if r.Salvage != nil {
		PrintSalvage(&p, r.Salvage)
	}
	r.CAWords(&p)
	r.ManagedWords(&p)
	if r.NoEtcd && !r.Managed {
		p.Fact("restore", "from a workstation that can log in to the hosts of etcd, with a copy of the file")
		return p.String()
	}
	p.Line("next:")
	if r.Managed {
		p.Command(SafeCopy(r.Path))
	} else {
		p.Command(fmt.Sprintf("%s node plan %s", r.Program, output.Quote(r.Path)))
	}
	return p.String()
}

// CAWords adds a note that a snapshot alone does not rebuild a kubeadm cluster.
func (r SavedReport) CAWords(p *page.Page) {
	if r.Kubernetes && !r.Managed {
		p.Fact("note", "new machines need the CAs, too: back up /etc/kubernetes/pki")
	}
}

// ManagedWords adds a note if the distribution's own command has to restore the snapshot.
func (r SavedReport) ManagedWords(p *page.Page) {
	if r.Managed {
		p.Fact("restore", "with the distribution's own command, from a copy whose revision is raised")
	}
}

// SafeCopy returns the command that copies a snapshot for the restore command of a distribution.
func SafeCopy(file string) string {
	return "etcdctl-snapshot-x save safe.db --from " + output.Quote(file) + " --bump-revision=auto"
}

// PrintSalvage adds what a salvage has proven, replayed and lost.
func PrintSalvage(p *page.Page, s *nodeapi.Salvage) {
	switch {
	case s.Complete:
		p.Fact("complete", "yes: it has every write in the log; acknowledged writes can be missing if the disk has lost the end of the log, or the directory was changed")
	case s.Loss != nil:
		summary := "keys may be missing, outdated or back from deletion"
		if s.Loss.Exact {
			summary = "a damaged WAL has lost writes"
		}
		p.Fact("complete", "NO: %s", summary)
		lost, unproven := s.Loss.Sentences(3)
		for _, line := range lost {
			p.Fact("lost", "%s", line)
		}
		for _, line := range unproven {
			p.Fact("unproven", "%s", line)
		}
	case s.Doubt != "":
		p.Fact("complete", "NOT PROVEN: %s", s.Doubt)
	case s.Named:
		p.Fact("complete", "NOT PROVEN: the cluster may have continued without this directory")
	case s.Voters == 1 && s.Lost != "":
		p.Fact("complete", "NOT PROVEN: the end of the log is damaged")
	case s.V2Keys && s.Given >= rules.Majority(s.Voters):
		p.Fact("complete", "NO: it has no keys of etcd's v2 API")
	default:
		p.Fact("complete", "NOT PROVEN: only %d of %d voters was compared, the other voters may have acknowledged more writes", s.Given, s.Voters)
	}
	text := fmt.Sprintf("%d entries beyond the database replayed", s.Replayed)
	if s.Unproven > 0 {
		text += fmt.Sprintf("; %d not known to be committed: %s", s.Unproven, map[string]string{"include": "included", "committed": "left out"}[s.Tail])
	}
	p.Fact("repaired", "%s", s.Damage)
	p.Fact("log", "%s", text)
	p.Fact("lost", "%s", s.Lost)
	for _, n := range s.Notes {
		p.Fact("note", "%s", n)
	}
}
