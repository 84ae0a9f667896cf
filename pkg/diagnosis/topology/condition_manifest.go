package topology

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// findManifest returns the steps with which the user restores the manifest of etcd, or reduces several manifests to one.
func (r *Report) findManifest() []step {
	if r.doubled() {
		return commands(r.clearStray()...)
	}
	command, then := r.seekManifest()
	return append(commands(command), task(then+" there, and then"))
}

func (n *Node) findManifest() advice { return forNode(n.Name, n.Report.findManifest()...) }

// findFiles returns the advice with which the user puts the files of Kubernetes back.
func (n *Node) findFiles() advice {
	putBack := task("if you have a copy of " + nodesetup.KubernetesDir + " from " + n.Name + ", put it back, then")
	return forNode(n.Name, slices.Concat(commands(n.Report.findManifests("etcd")), []step{putBack}, commands(restartKubelet))...)
}

// restoreManifest is like findManifest for a member that should run with its own data. recover does that if the data is intact.
func (r *Report) restoreManifest() []step {
	if repairs := r.manifestRepairs(); len(repairs) > 0 {
		return repairs
	}
	return r.findManifest()
}

// manifestRepairs returns the fixes after which etcd has one manifest, and so have the other components. It returns nil if
// etcd must not start.
func (r *Report) manifestRepairs() []step {
	switch {
	case r.CheckStart() != nil || r.Reset || r.stripped() || !r.Etcd.Runner().ByKubelet():
		return nil
	case r.doubled():
		return r.strayMoves()
	}

	fixes := r.strayMoves()
	for _, c := range r.Manifests.Components { // etcd is the first
		isDoubled := slices.ContainsFunc(r.Manifests.Stray, func(s Stray) bool { return s.Other == c.Name+".yaml" })
		if c.File == "" && c.Unit == "" && !isDoubled {
			fixes = append(fixes, do(decision.RestoreManifest{Component: c.Name}))
		}
	}
	return fixes
}

// strayMoves returns the fixes that move the stray files which can leave the manifest directory.
func (r *Report) strayMoves() (fixes []step) {
	for _, s := range r.Manifests.Stray {
		finding := staticpod.Finding{Problem: staticpod.Problem(s.Problem), Idle: s.Idle, Other: s.Other}

		if finding.IsMovable() && printable(s.File) && (!r.MovesEtcd(s.File) || r.CheckStart() == nil) {
			fixes = append(fixes, do(decision.MoveStray{File: s.File}))
		}
	}
	return fixes
}

// MovesEtcd reports whether a stray file is a second manifest of etcd, so that the kubelet restarts etcd without it.
func (r *Report) MovesEtcd(file string) bool {
	return slices.ContainsFunc(r.Manifests.Stray, func(s Stray) bool {
		return s.File == file && s.Problem == string(staticpod.ProblemDuplicate) && strings.HasPrefix(s.Other, nodesetup.EtcdComponent)
	})
}

// seekManifest returns the command that finds the manifest of etcd, and what to do with its output.
// Either the file has a mistake, or it was moved away, as some upgrades and runbooks do.
func (r *Report) seekManifest() (command, then string) {
	if r.mistyped() {
		return "vi " + hint.Path(r.Manifests.Path+"/etcd.yaml"), "correct etcd.yaml"
	}
	then = "move etcd.yaml back to " + r.Manifests.Path
	if r.Manifests.Error != "" {
		return "ls -la " + hint.Path(r.Manifests.Path), then
	}
	if r.Data.ConsistentIndex > 0 && !r.Data.Guessed { // an older copy may name another data directory, and etcd would start with that
		return "grep -rlsE --include='*etcd*.y*ml*' " + hint.Path(`path"?: "?`+regexp.QuoteMeta(r.Data.Path)+`"?,?$`) + " " + r.Setup.ManifestPlaces(), then
	}
	return r.findManifests("etcd"), then
}

// mistyped reports whether etcd.yaml is in its place and has a syntax error.
func (r *Report) mistyped() bool { return r.isMalformed(nodesetup.EtcdComponent) }

// isMalformed reports whether the file with kubeadm's name for a component is not a pod.
func (r *Report) isMalformed(component string) bool {
	return slices.ContainsFunc(r.Manifests.Stray, func(f Stray) bool {
		return f.File == component+".yaml" && f.Problem == string(staticpod.ProblemMalformed)
	})
}

func (r *Report) strayManifests() []problem {
	var files []string
	for _, s := range r.Manifests.Stray {
		if s.Problem != string(staticpod.ProblemDirectory) { // a directory is harmless
			files = append(files, fmt.Sprintf("%s (%s)", s.File, s.Detail))
		}
	}
	if len(files) == 0 {
		return nil
	}

	message := "a stray file in the manifest directory would block a restore: " + strings.Join(files, ", ")
	if moves := r.strayMoves(); len(moves) > 0 {
		return []problem{fixedBy(message, moves...)}
	}
	return onNode(message, r.clearStray()...)
}

// doubled reports whether the directory has several manifests of etcd.
func (r *Report) doubled() bool {
	return r.Etcd.Reason == reason.SeveralManifests
}

// clearStray returns the commands for stray files in the manifest directory. A file is only moved away
// if the kubelet runs the same pods without it. For the other files, the commands show the problem.
func (r *Report) clearStray() (texts []string) {
	for _, f := range r.Manifests.Stray {
		file := hint.Path(r.Manifests.Path + "/" + f.File)
		switch {
		case !printable(f.File + f.Other): // the command would contain a wrong name
		case f.Idle:
			texts = append(texts, "mv -n "+file+" /root/")
		case f.Other != "":
			texts = append(texts, "diff "+hint.Path(r.Manifests.Path+"/"+f.Other)+" "+file)
		case f.Problem == string(staticpod.ProblemMalformed):
			texts = append(texts, "vi "+file)
		}
	}

	if len(texts) == 0 {
		return []string{"ls -la " + hint.Path(r.Manifests.Path)}
	}
	return texts
}

func printable(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
}
