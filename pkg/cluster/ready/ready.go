// Package ready finds out from which disasters a cluster could recover today. Gather runs the checks of the commands
// that would do the recovery, and changes nothing. Judge derives an answer for each preparation and each disaster.
package ready

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
)

var (
	// ErrNo is returned if the cluster could not recover from a disaster.
	ErrNo = reason.New(reason.NotPrepared, "the cluster is not prepared")
	// ErrUnknown is returned if no answer is No, but one is Unknown.
	ErrUnknown = reason.New(reason.PreparationUnknown, "it is not known whether the cluster is prepared")
)

// Answer is yes, no or unknown.
type Answer string

// The answers.
const (
	Yes     Answer = "yes"     // it was tried, and it works
	No      Answer = "no"      // it is missing, or it was tried and has failed
	Unknown Answer = "unknown" // it could not be tried
)

// Report contains all answers for a cluster.
type Report struct {
	Time         time.Time               `json:"time"`
	Cluster      string                  `json:"cluster,omitempty"`   // name in kubeadm's configuration
	Nodes        []string                `json:"nodes"`               // control-plane nodes and hosts of etcd
	Backup       string                  `json:"backup,omitempty"`    // URL of the archive, or path of the snapshot; absent if there is none
	LastDrill    *time.Time              `json:"lastDrill,omitempty"` // last restore test that the archive has recorded
	Transfer     *fleet.TransferEstimate `json:"transfer,omitempty"`  // upload of the backup, which the durations include
	Disasters    []Disaster              `json:"disasters"`           // without those that cannot happen to this cluster
	Preparations []Preparation           `json:"preparations"`        // without those that do not apply to this cluster

	again string
}

// Preparation is something that has to be done before a disaster.
type Preparation struct {
	Name   string   `json:"name"`
	Answer Answer   `json:"answer"`         // yes, no or unknown
	Detail string   `json:"detail"`         // what was tried, what is missing, or why that is not known
	Hint   string   `json:"hint,omitempty"` // what the user has to do, besides the commands
	Next   []string `json:"next,omitempty"` // commands that change the answer

	creates inputs
	last    bool // its commands come after all others, which would otherwise depend on them
}

// Disaster is the answer for one disaster.
type Disaster struct {
	Name        string   `json:"name"`
	Title       string   `json:"title"`
	Answer      Answer   `json:"answer"`                // yes, no or unknown
	Accepted    bool     `json:"accepted,omitempty"`    // the answer does not change the exit code
	Needs       []string `json:"needs"`                 // names of preparations
	Because     []string `json:"because,omitempty"`     // names of those that have the same answer, unless it is yes
	LossSeconds *float64 `json:"lossSeconds,omitempty"` // period whose changes would be lost; only with yes
	Seconds     float64  `json:"seconds,omitempty"`     // estimated duration of the commands; only with yes
	Steps       []Step   `json:"steps"`                 // of the recovery
}

// Step is a step of a recovery.
type Step struct {
	Text     string   `json:"text"`
	Commands []string `json:"commands,omitempty"`
}

// Judge returns the answers for the facts.
func Judge(f *Facts) *Report {
	r := &Report{Time: f.Plane.Time, Nodes: []string{}, Backup: f.Backup.Name}
	if k := f.Plane.Kubernetes; k != nil && !k.Unproven {
		r.Cluster = k.Cluster
	}
	for _, n := range f.Plane.Nodes {
		r.Nodes = append(r.Nodes, n.Name)
	}
	if f.Plan != nil {
		r.Transfer = f.Plan.Estimates.Transfer
	}
	if !f.Backup.Drilled.IsZero() {
		r.LastDrill = &f.Backup.Drilled
	}

	for _, p := range f.preparations() {
		if p.applies {
			answer := p.judge()
			answer.Name = p.name
			r.Preparations = append(r.Preparations, answer)
		}
	}
	r.again = f.again(r.Preparations)

	for _, d := range f.disasters() {
		if d.applies {
			answer := d.judge(r.Preparations)
			answer.Accepted = slices.Contains(f.Request.Accepted, d.name)
			r.Disasters = append(r.Disasters, answer)
		}
	}
	return r
}

// Err returns ErrNo or ErrUnknown, unless each disaster has the answer Yes or is accepted.
func (r *Report) Err() error {
	names := map[Answer][]string{}
	for _, d := range r.Disasters {
		if !d.Accepted {
			names[d.Answer] = append(names[d.Answer], d.Name)
		}
	}
	switch {
	case len(names[No]) > 0:
		return fmt.Errorf("%w for %s", ErrNo, notation.Named("disaster", names[No]))
	case len(names[Unknown]) > 0:
		return fmt.Errorf("%w for %s", ErrUnknown, notation.Named("disaster", names[Unknown]))
	}
	return nil
}
