package ready

import (
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
)

// disaster is a row of the table of disasters.
type disaster struct {
	name, title string
	applies     bool
	needs       []string      // preparations
	loss, takes time.Duration // if the answer is Yes
	steps       func() []Step
}

// Upgrade is the name of the disaster whose loss also depends on when the user notices it.
const Upgrade = "upgrade"

// Estimates of durations with a small database. The times for reading and for uploading the backup are added.
const (
	undoTime    = 10 * time.Second
	rejoinTime  = time.Minute
	rebuildTime = time.Minute // for each machine
	installTime = time.Minute // of archivers
)

// disasters returns the table of disasters. Scripts use their names.
func (f *Facts) disasters() []disaster {
	data := []string{backup, origin, recent}
	restore := slices.Concat([]string{ssh, workPods, checks}, data)
	age := f.age(f.Backup.Until)
	read := f.Backup.Took
	restoreTime := f.Backup.Took
	var upload time.Duration
	if f.Plan != nil {
		if t := f.Plan.Estimates.Transfer; t != nil {
			upload = time.Duration(t.Seconds) * time.Second
		}
		restoreTime += upload + time.Duration(f.Plan.Estimates.DowntimeSeconds*float64(time.Second))
	}

	member := disaster{"member", "Member lost", true, []string{members}, 0, rejoinTime + read, f.rejoinSteps}
	quorum := disaster{"quorum", "Quorum lost", true, restore, age, restoreTime, f.salvageSteps}
	if f.Plane.Verdict.Voters == 1 {
		quorum.steps = f.dataLossSteps
	}
	if f.isSmall() {
		member.needs = quorum.needs
		member.loss = quorum.loss
		member.takes = quorum.takes
		member.steps = quorum.steps
	}
	machines := slices.Concat(data, []string{elsewhere, authorities, secrets, rebuild})
	outsideAge := age
	if f.needsCopy() {
		outsideAge = f.age(f.Copy.Until)
	}
	return []disaster{
		{"object", "Object deleted", f.hasKubernetes(), slices.Concat([]string{apiServer}, data), age, undoTime + read, f.undoSteps},
		member,
		quorum,
		{"data", "All data lost", true, restore, age, restoreTime, f.dataLossSteps},
		{Upgrade, "Upgrade failed", true, slices.Concat(restore, []string{downgrading}), age, restoreTime, f.downgradeSteps},
		{"machines", "All machines lost", true, machines, outsideAge, time.Duration(len(f.Plane.Nodes))*rebuildTime + read + upload, f.rebuildSteps},
		{"store", "Backup storage lost", true, []string{backup, origin, secondCopy}, f.age(f.Copy.Until), installTime + f.Copy.Took, f.storeSteps},
	}
}

// Disasters returns the names of all disasters.
func Disasters() (names []string) {
	for _, d := range (&Facts{Plane: &topology.ControlPlane{}}).disasters() {
		names = append(names, d.name)
	}
	return names
}

// judge returns the worst answer of the preparations that the disaster needs.
func (d disaster) judge(all []Preparation) Disaster {
	answer := Disaster{Name: d.name, Title: d.title, Steps: d.steps()}
	names := map[Answer][]string{}
	for _, p := range all {
		if slices.Contains(d.needs, p.Name) {
			answer.Needs = append(answer.Needs, p.Name)
			names[p.Answer] = append(names[p.Answer], p.Name)
		}
	}

	switch {
	case len(names[No]) > 0:
		answer.Answer = No
		answer.Because = names[No]
	case len(names[Unknown]) > 0:
		answer.Answer = Unknown
		answer.Because = names[Unknown]
	default:
		answer.Answer = Yes
		answer.LossSeconds = new(d.loss.Round(time.Second).Seconds())
		answer.Seconds = d.takes.Round(time.Second).Seconds()
	}
	return answer
}
