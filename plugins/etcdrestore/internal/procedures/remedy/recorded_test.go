package remedy

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/topology"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestRecordedOutages chooses the remedy for reports that real nodes have sent in test/outage.
func TestRecordedOutages(t *testing.T) {
	t.Parallel()
	dirs, err := filepath.Glob("testdata/outages/*")
	kit.Must(t, err)
	var list strings.Builder
	for _, dir := range dirs {
		r := choose(t, readReports(t, dir))
		v := r.Plane.Verdict
		fmt.Fprintf(&list, "%s\n  %s: %s\n  %s %v, stop %v, risks %v\n", filepath.Base(dir), v.State, v.Message, r.Kind, r.Members, r.Stop, r.Risks)
		if r.Kind == Manual {
			for _, s := range WithoutRejoins(r.Plane) {
				fmt.Fprintln(&list, "  >", strings.Join(strings.Fields(fmt.Sprintln(s.Do, s.Node, s.Arg)), " "))
			}
		}
		if err := r.Plane.Check(); r.Kind == Restore && err != nil {
			t.Errorf("%s: the restore would be refused: %v", dir, err)
		}
	}
	kit.Golden(t, "testdata/outages.txt", list.String())
}

// The API servers write to each of several separate clusters, so any of them can have the highest revision.
func TestStableChoiceOfCluster(t *testing.T) {
	t.Parallel()
	for ahead := range 3 {
		in := readReports(t, "testdata/outages/each-member-restored")
		in.Answers[ahead].Report.Data.Revision++
		slices.Reverse(in.Answers)
		if got := choose(t, in).Plane.Clusters[0].Nodes; !slices.Equal(got, []string{"cp1"}) {
			t.Errorf("with cp%d ahead, %v stays", ahead+1, got)
		}
	}
}

// readReports reads a file HOST.json for each host. It contains null if the machine was off.
func readReports(t *testing.T, dir string) (in topology.Input) {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*.json"))
	kit.Must(t, err)
	for _, path := range paths {
		text, err := os.ReadFile(path)
		kit.Must(t, err)
		answer := topology.Answer{Host: strings.TrimSuffix(filepath.Base(path), ".json")}
		kit.Must(t, json.Unmarshal(text, &answer.Report))
		if answer.Report == nil {
			answer.Err = topology.ErrSilent
		} else {
			in.Time = answer.Report.Time
		}
		in.Answers = append(in.Answers, answer)
	}
	return in
}
