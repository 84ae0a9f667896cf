package snapshotx

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/membership"
	"github.com/etcd-restore/etcd-restore/pkg/restore"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot/soundness"
	"github.com/etcd-restore/etcd-restore/pkg/storage/revision"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// planJSON is the output of restore -w json.
type planJSON struct {
	DryRun bool `json:"dryRun"`
	*restore.Plan
	OtherHosts []string `json:"otherHosts,omitempty"` // commands that restore the other members from the same snapshot
}

// planResult returns the result of a restore, or the plan of a dry run. hostCommands restore the other
// members on their hosts.
func planResult(p *restore.Plan, dryRun bool, hostCommands []string) output.Result {
	return output.Result{
		JSON:   planJSON{dryRun, p, hostCommands},
		Simple: planText(p, dryRun),
		Fields: []output.Field{
			{Name: "Snapshot", Column: "snapshot", Value: p.Snapshot.Path},
			{Name: "SHA256", Column: "sha256", Value: p.Snapshot.SHA256},
			{Name: "Trailer", Column: "trailer", Value: string(p.Snapshot.Trailer)},
			{Name: "Cluster", Column: "cluster", Value: p.ClusterID},
			{Name: "Token", Column: "token", Value: p.Token},
			{Name: "Members", Column: "members", Value: strings.Join(memberNames(p), ",")},
			{Name: "Snapshot revision", Column: "snapshot revision", Value: p.Revision.Snapshot},
			{Name: "Highest revision", Column: "highest revision", Value: p.Revision.Highest},
			{Name: "Bump", Column: "bump", Value: p.Revision.Bump},
			{Name: "Revision", Column: "revision", Value: p.Revision.Restored},
			{Name: "Compacted", Column: "compacted", Value: p.Revision.Compacted},
		},
	}
}

func memberNames(p *restore.Plan) []string {
	var names []string
	for _, m := range p.Members {
		names = append(names, m.Name)
	}
	return names
}

// planText returns the plan as text for the user. Only long names, paths and commands make lines wider than
// 80 columns.
func planText(p *restore.Plan, dryRun bool) string {
	t := planFacts(p, dryRun)
	if dryRun {
		t.Add("Next:", output.Wrap("nothing was changed: run it again without --dry-run. To get the same token, IDs and revision as shown here, also add these flags:", 68)...)
		t.Add("", commandLines(reproduce(p), 66)...)
	} else {
		t.Add("Next:", output.Wrap("start each member with its previous flags, except for these; --initial-cluster has no effect any more", 68)...)
		for _, m := range p.Members {
			t.Add("", startCommand(m))
		}
		if len(p.Members) > 0 && p.Members[0].WALDir == "" { // etcd would begin a new WAL there, and send no keys to members that join later
			t.Add("", "if etcd has a wal-dir setting, remove it")
		}
	}
	return strings.TrimSuffix(t.String(), "\n")
}

// useOneList introduces the commands of one attempt.
const useOneList = "run each of these commands on its host. Take all of them from this list, " +
	"because each attempt prints its own token, and members with different tokens cannot connect:"

// attemptText returns the text of a dry run for one member of several, with the commands for all members.
func attemptText(p *restore.Plan, commands []string) string {
	t := planFacts(p, true)
	t.Add("Next:", output.Wrap("nothing was changed: "+useOneList, 68)...)
	return t.String() + lines(commands)
}

// planFacts returns the text of a plan without the next step.
func planFacts(p *restore.Plan, dryRun bool) *output.FactSheet {
	t := &output.FactSheet{}
	verb := "Restored"
	if dryRun {
		verb = "Would restore"
	}
	fmt.Fprintf(t, "%s %s for cluster %s\n", verb, p.Snapshot.Path, p.ClusterID)

	t.Add("Token:", p.Token)
	if p.Snapshot.SHA256 != "" {
		t.Add("SHA-256:", p.Snapshot.SHA256)
	}
	if p.Snapshot.Trailer != "" {
		t.Add("Trailer:", string(p.Snapshot.Trailer))
	}

	for _, m := range p.Members {
		t.Add("Member:", fmt.Sprintf("%s %s  %s", m.ID, role(m), strings.Join(m.PeerURLs, ",")), place(m))
	}

	proof := factLines(p.Revision.Proof)
	if p.Revision.Compacted > 0 {
		proof = append(proof, fmt.Sprintf("compacted up to: %d", p.Revision.Compacted))
	}
	t.Add("Revision:", proof...)
	if dryRun {
		for _, s := range p.Space {
			t.Add("Space:", fmt.Sprintf("%s of %s free in %s", output.Size(s.Need), output.Size(s.Free), s.Dir))
		}
	}

	for _, note := range p.Notes {
		text, command, _ := strings.Cut(note, "\n") // the command must not be wrapped
		t.Add("Note:", output.Wrap(text, 68)...)
		if command != "" {
			t.Add("", command)
		}
	}
	return t
}

// reproduce returns the flags with which another restore creates the same cluster. Without them, the token
// is random, and the revision can depend on the clock.
func reproduce(p *restore.Plan) []string {
	flags := []string{"--initial-cluster-token=" + output.Quote(p.Token)}
	if p.Revision.Bump > 0 {
		flags = append(flags, fmt.Sprintf("--bump-revision=%d", p.Revision.Bump))
	}
	if p.Revision.Compacted > 0 {
		flags = append(flags, "--mark-compacted")
	}
	return flags
}

// factLines returns the facts of a proof as lines.
func factLines(p revision.Proof) []string {
	var lines []string
	for _, fact := range p.Facts() {
		if line := fact.Name + ": " + fact.Value; fact.Name == "clock" { // a sentence; the other values contain paths
			lines = append(lines, output.Wrap(line, 68)...)
		} else {
			lines = append(lines, line)
		}
	}
	return lines
}

func role(m restore.Member) string {
	if m.Learner {
		return m.Name + " (learner)"
	}
	return m.Name
}

// startCommand returns the command that starts etcd with the restored data of a member.
func startCommand(m restore.Member) string {
	command := "etcd --name " + output.Quote(m.Name) + " --data-dir " + output.Quote(m.DataDir)
	if m.WALDir != "" {
		command += " --wal-dir " + output.Quote(m.WALDir)
	}
	return command
}

// place returns where a member was restored, and its size.
func place(m restore.Member) string {
	where := m.DataDir
	if m.WALDir != "" {
		where += ", WAL in " + m.WALDir
	}
	if m.Size >= 0 {
		where += ", " + output.Size(m.Size)
	}
	return where
}

// omitsMembers reports whether the new cluster has fewer members than the snapshot lists.
func omitsMembers(cfg restore.Config, plan *restore.Plan) bool {
	return len(cfg.Cluster.Members) < len(plan.OldMembers)
}

// warnOfOmitted prints a warning if old members are left out, because they may continue as a cluster of their own, also
// if none of them answers now.
func (o *RestoreOptions) warnOfOmitted(cfg restore.Config, plan *restore.Plan) {
	if !omitsMembers(cfg, plan) {
		return
	}
	fmt.Fprintf(o.streams.ErrOut, `warning: a restore creates a separate cluster, here with %d instead of %d members.
  Stop all old members before it takes their place, or both accept writes.
  If the old cluster still has a quorum, a broken member needs no restore:
  replace it with "etcdctl member remove" and "etcdctl member add".
`, len(cfg.Cluster.Members), len(plan.OldMembers))
}

// omittedMembers returns a note with the flags that restore all members of the snapshot, if some are left out.
func (o *RestoreOptions) omittedMembers(cfg restore.Config, plan *restore.Plan) (notes []string) {
	if !omitsMembers(cfg, plan) {
		return nil
	}

	how := "give each member's --name, and use"
	if o.AllMembers {
		how = "use"
	}
	return []string{fmt.Sprintf("the snapshot has %d members, but the new cluster has %d. To restore all of them, with the same addresses, %s:\n%s",
		len(plan.OldMembers), len(cfg.Cluster.Members), how, strings.TrimSpace(membershipFlags(plan.OldMembers).Words()))}
}

// membershipFlags returns the flags for a new cluster with the names and addresses of old members.
func membershipFlags(members []schema.Member) hint.Command {
	var pairs, learners []string
	for _, m := range members {
		for _, u := range m.PeerURLs {
			pairs = append(pairs, nameOf(m)+"="+output.Clean(u))
		}
		if m.IsLearner {
			learners = append(learners, nameOf(m))
		}
	}
	slices.Sort(pairs)
	return hint.Command{}.List("initial-cluster", pairs).Flag("learner", learners...)
}

// nameOf returns the name of an old member, or its ID if it has never started.
func nameOf(m schema.Member) string { return cmp.Or(output.Clean(m.Name), schema.MemberKey(m.ID)) }

// otherHosts returns the commands for the other members after one of several was restored without
// --expect-sha256. Without that flag, nothing ensures that all members get the same snapshot. Members that
// start with different data keep it, and etcd does not detect this.
func (o *RestoreOptions) otherHosts(cfg restore.Config, plan *restore.Plan) []string {
	if o.AllMembers || o.Config.ExpectSHA256 != "" {
		return nil
	}
	return o.commands(slices.DeleteFunc(slices.Clone(cfg.Cluster.Members), func(m membership.Member) bool { return m.Name == o.Name }), plan)
}

// printOthers prints the commands for the other hosts, and why they are needed.
func (o *RestoreOptions) printOthers(commands []string) {
	if len(commands) == 0 {
		return
	}
	fmt.Fprintf(o.streams.ErrOut, `note: this is one member of %d. All of them need the same snapshot, or they will
  permanently serve different data. These commands for the other hosts check it:
%s
`, len(commands)+1, lines(commands))
}

// commands returns the commands that restore members according to plan, one per member.
func (o *RestoreOptions) commands(members []membership.Member, plan *restore.Plan) (commands []string) {
	for _, m := range byName(members) {
		commands = append(commands, o.commandFor(m.Name, plan))
	}
	return commands
}

func lines(commands []string) string { return "  " + strings.Join(commands, "\n  ") }

// pathFor returns the user's path for another member. A directory that is named after the member, such as NAME.etcd in
// etcd's guide, gets the name of that member, because its etcd would otherwise start empty.
func (o *RestoreOptions) pathFor(name, path string) string {
	elements := strings.Split(path, "/")
	for i, element := range elements {
		rest, named := strings.CutPrefix(element, o.Name)
		whole := rest == "" || rest[0] == '.' || rest[0] == '_'
		if named && whole && element != "etcd" { // /var/lib/etcd is the same on all hosts
			elements[i] = name + rest
		}
	}
	return strings.Join(elements, "/")
}

// commandFor returns the command that restores one member according to plan.
func (o *RestoreOptions) commandFor(name string, plan *restore.Plan) string {
	c := o.restoreCommand().Flag("name", name)
	if o.given("data-dir") {
		c = c.Flag("data-dir", o.pathFor(name, o.DataDir))
	}
	if o.given("wal-dir") {
		c = c.Flag("wal-dir", o.pathFor(name, o.WALDir))
	}

	bump := plan.Revision.Bump
	return c.Flag("initial-cluster", o.initialCluster()).Flag("initial-cluster-token", plan.Token).Flag("learner", o.Learners...).
		Flag("bump-revision", fmt.Sprint(bump)).Flag("mark-compacted=", fmt.Sprint(bump > 0)).
		Flag("expect-sha256", plan.Snapshot.SHA256).Flag("target-version", o.Config.TargetVersion).
		When(o.Config.SkipHashCheck, "skip-hash-check").When(o.Config.AllowCorrupt, soundness.AllowFlag).
		When(o.Config.Compact, "compact").When(o.Config.KeepAlarms, "keep-alarms").When(o.Config.ResetAuth, "reset-auth").For(hints(&o.Archives))
}
