package topology_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/topology"
	"github.com/etcd-restore/etcd-restore/test/support/topologytest"
)

var deniesDamage = regexp.MustCompile(`(?i)not affected|no restore|restore does not help|data is intact[.,:;]`)

// No other problem of a node may lead to a verdict that denies the damage of its data.
func TestNoVerdictDeniesDamage(t *testing.T) {
	t.Parallel()
	for _, other := range []string{"expired", "outlived", "not valid yet", "without its port", "with a new address", "no kubelet"} {
		for _, damage := range []string{"damaged", "bad page"} {
			input := topologytest.Situation(t, 1, "cp1 "+other+", cp1 "+damage+", no API")
			plane := newPlane(t, input, topology.Choice{})
			messages := plane.Verdict.Message + "\n" + input.Answers[0].Report.Judge(nil).Message
			if _, doubt := plane.WouldServe(); deniesDamage.MatchString(messages) || doubt == "" {
				t.Errorf("%s and %s: at risk: %q\n%s", other, damage, doubt, messages)
			}
		}
	}

	for _, situation := range []string{"cp1 cp2 cp3 expired, no API", "cp1 cp2 cp3 stopped, no API", "cp3 damaged"} {
		if _, risk := newPlane(t, topologytest.Situation(t, 3, situation), topology.Choice{}).WouldServe(); risk != "" {
			t.Errorf("%s: %s", situation, risk)
		}
	}
}

func TestMissingDiskIsNamed(t *testing.T) {
	t.Parallel()
	for _, situation := range []string{"cp1 with a noauto disk", "cp1 stopped, cp1 no kubelet, cp1 with a noauto disk, no API"} {
		input := topologytest.Situation(t, 1, situation)
		v := newPlane(t, input, topology.Choice{}).Verdict
		for _, got := range []topology.Advice{{State: v.State, Message: v.Message}, input.Answers[0].Report.Judge(nil)} {
			if got.State == topology.StateHealthy || !strings.Contains(got.Message, "/etc/fstab") {
				t.Errorf("%s: %s: %s", situation, got.State, got.Message)
			}
		}
	}
}

func TestNameInUseComesBeforeRejoin(t *testing.T) {
	t.Parallel()
	for _, situation := range []string{"cp3 empty, cp3 named cp2", "cp3 removed, cp3 empty, cp3 named cp2"} {
		plane := newPlane(t, topologytest.Situation(t, 3, situation), topology.Choice{})
		if plane.Decision().Has(decision.Is[decision.Rejoin], decision.Is[decision.RemoveMember]) || !strings.Contains(plane.Verdict.Message, "ETCD_NAME") {
			t.Errorf("%s: %s: %v", situation, plane.Verdict.Message, plane.Decision().Steps)
		}
		if n := plane.Node(verdictOf(plane).Steps[0].On); n.Report.Hostname != "cp3" {
			t.Errorf("%s: the first step is for %s", situation, n.Report.Hostname)
		}
	}
}
