package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/remedy"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/run/nodefix"
	"github.com/etcd-restore/etcd-restore/pkg/run/preflight"
	"github.com/etcd-restore/etcd-restore/pkg/run/proof"
	"github.com/etcd-restore/etcd-restore/pkg/storage/schema"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

// TestConsent checks that no node is changed without the consent for each risk.
func TestConsent(t *testing.T) {
	t.Parallel()
	errAsked := errors.New("the work has begun")
	for _, c := range []struct {
		situation string
		accept    []string
		want      error
	}{
		{"all well", nil, remedy.ErrManual},     // no API server was asked
		{"unauthorized", nil, proof.ErrUnknown}, // they are ready, but these nodes do not answer the checks
		{"cp2 cp3 off, cp1 leaderless", remedy.RiskNames(remedy.Risks()), remedy.ErrManual},
		{"cp2 differs", []string{"backup"}, remedy.ErrNotAccepted},
		{"cp1 hangs, cp2 cp3 damaged", nil, remedy.ErrNotAccepted},
		{"cp1 hangs, cp2 cp3 damaged", []string{"unproven"}, errAsked},
		{"cp1 hangs, cp2 cp3 damaged", []string{"unproven"}, preflight.ErrPreflight}, // before etcd is stopped
	} {
		t.Run(c.situation, func(t *testing.T) {
			t.Parallel()
			var checks nodefix.Preview
			if errors.Is(c.want, preflight.ErrPreflight) {
				checks.Error = "no kubeconfig"
			}

			nodes := &fleet.Nodes{}
			for _, answer := range topologytest.Situation(t, 3, c.situation).Answers {
				nodes.All = append(nodes.All, &fleettest.Node{Host: answer.Host, Answer: func(args []string) (any, error) {
					if slices.Contains(args, "fix") { // the checks before the question
						return nodeapi.FixAnswer{Previews: []nodefix.Preview{checks}}, nil
					}
					if !slices.Contains(args, "status") || answer.Err != nil {
						return nil, errors.Join(answer.Err, errAsked)
					}
					return nodeapi.Status{Report: *answer.Report}, nil
				}})
			}
			s, _ := saver(t, "")
			o := &RecoverOptions{ClusterOptions: s.ClusterOptions, Yes: true, Accept: c.accept}
			if err := o.recover(t.Context(), cli.Fleet(&o.ClusterOptions, nodes)); !errors.Is(err, c.want) {
				t.Errorf("got %v, want %v", err, c.want)
			}
		})
	}
}

// TestOneScreen gives the screen far more text than fits.
func TestOneScreen(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a word\x1b[2J ", 200)
	s := &screen{Broken: long, Takes: long, WayBack: long, state: topology.StateDown, Back: "kubectl etcd-restore rollback"}
	loss := &schema.Loss{AuthLost: true, Doubts: []string{long}}
	search := &remedy.Search{Remedy: &remedy.Remedy{Plane: &topology.ControlPlane{}}, Passed: []string{long, long}}
	search.Choose(&remedy.Source{Name: long, Salvage: &nodeapi.Salvage{Loss: loss}})
	s.setSource(search)
	var out bytes.Buffer
	cli.Show(cli.Streams{ErrOut: &out}, s)
	kit.Fits(t, out.String())
	for _, want := range []string{"AUTHENTICATION IS OFF", "rollback", "loss", "shortened"} {
		if text := out.String(); !strings.Contains(text, want) || strings.Count(text, "\n") > 23 {
			t.Errorf("no %q within 23 lines:\n%s", want, text)
		}
	}
}

// TestNotesStayWhole checks that a note is either complete or counted as omitted, whatever room is left.
func TestNotesStayWhole(t *testing.T) {
	t.Parallel()
	note := "BEGIN " + strings.Repeat("a word ", 30) + "END" // four lines
	for count := 1; count <= 8; count++ {
		s := &screen{Broken: "etcd is down.", Does: "restore", Loses: "some", Notes: slices.Repeat([]string{note}, count), state: topology.StateDown}
		text := s.Words()
		shown := min(count, 4)
		if strings.Count(text, "BEGIN") != shown || strings.Count(text, "END") != shown {
			t.Errorf("want %d complete notes:\n%s", shown, text)
		}
		if counted := strings.Contains(text, fmt.Sprintf("(%d note", count-shown)); counted != (shown < count) {
			t.Errorf("want %d omitted notes:\n%s", count-shown, text)
		}
	}
}

// TestLongNoteIsCut checks that a short note does not displace an earlier one that exceeds the screen.
func TestLongNoteIsCut(t *testing.T) {
	t.Parallel()
	c := confirmation{notes: []string{"deletes " + strings.Repeat("an object, ", 200), "a detail"}}
	text := c.shortened()
	if !strings.Contains(text, "deletes an object") || !strings.Contains(text, "…\nSummary shortened (1 note omitted)") {
		t.Errorf("want the beginning of the first note:\n%s", text)
	}
}

// TestRisksStayVisible checks that a full screen describes each risk on one line, and marks the texts that it cuts.
func TestRisksStayVisible(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("a word ", 200)
	s := &screen{Broken: long, Does: long, Loses: long, Takes: long, WayBack: long, Risks: remedy.Risks(), state: topology.StateDown}
	text := s.Words()
	kit.Fits(t, text)
	for _, risk := range remedy.Risks() {
		if riskTexts[risk] == "" || !strings.Contains(text, riskTexts[risk]+" (--accept "+string(risk)+")") {
			t.Errorf("no line for %s:\n%s", risk, text)
		}
	}
	if strings.Count(text, "…\n") != 5 || strings.Count(text, "\n") > screenLines {
		t.Errorf("want five marked cuts within %d lines:\n%s", screenLines, text)
	}
}
