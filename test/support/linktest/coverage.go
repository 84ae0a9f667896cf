package linktest

import (
	"regexp"
	"slices"
	"testing"
)

// Case is a command of an end-to-end test, with the requests that it has to drop. Its other requests belong to other cases.
type Case struct {
	Command  string
	Requests map[string]string // patterns for their names, by the methods of nodeapi.Client
}

// Cases are the cases of a test, by their names.
type Cases map[string]Case

// OnHosts returns the cases of TestLink in test/e2e/link.
func OnHosts() Cases {
	type r = map[string]string
	return Cases{
		"status":              {"status", r{"Status": "status", "Machine": "machine", "Facts": "check.*"}},
		"save":                {"save", r{"Save": "save .*", "Drop": "drop", "Compare": "compare", "Hold": "hold"}},
		"save on a node":      {"save", r{"Export": "export"}},
		"plan":                {"plan", r{"Plan": "plan .*", "Has": "has"}},
		"ready":               {"ready", r{"Role": "role"}},
		"restore":             {"restore", r{"Start": "leave .*", "Follow": "follow.*", "Tell": "tell go", "SweepExceptProgram": "sweep KeepProgram"}},
		"restore from a node": {"restore", r{"Describe": "describe", "Decide": "decide", "Import": "import"}},
		"check":               {"check", nil},
		"report":              {"report", r{"Runs": "runs", "Journal": "journal"}},
		"resume":              {"resume", nil},
		"rollback":            {"rollback", nil},
		"rejoin":              {"rejoin", r{"PlanRejoin": "rejoin .*", "ListenAsPeer": "peer-port", "ReachPeer": "reach-peer"}},
		"recover":             {"recover", r{"StopEtcd": "stop-etcd"}},
		"fix-paths":           {"fix-paths", r{"FixPaths": "fix-paths.*"}},
		"prune":               {"prune", r{"Prune": "prune .*Yes"}},
		"cleanup":             {"cleanup", r{"CheckSweep": "check-sweep", "SweepAgents": "sweep-agents", "Sweep": "sweep"}},
	}
}

// InKubernetes returns the cases of TestOutages in test/e2e.
func InKubernetes() Cases {
	type r = map[string]string
	return Cases{
		"restore in a StatefulSet": {"restore", r{"Volume": "volume describe", "ChangeVolume": "volume place"}},
		"rejoin in a StatefulSet":  {"rejoin", r{"ReportRejoin": "volume report"}},
		"restore":                  {"restore", r{"Start": "agent-pod leave .*", "Objects": "objects.*"}},
		"cleanup":                  {"cleanup", r{"Sweep": "sweep"}},
		"archive install":          {"archive install", r{"InstallArchiver": "install-archiver.*"}},
		"archive keep-pki":         {"archive keep-pki", r{"PKI": "pki"}},
		"archive status":           {"archive status", nil},
		"archive remove":           {"archive remove", r{"RemoveArchiver": "remove-archiver"}},
		"rebuild":                  {"rebuild", r{"PlanRebuild": "rebuild .*", "PlanJoin": "join.*"}},
	}
}

// Check checks that the link has dropped at the requests of a case. It only requires the moment before each request,
// because a command may cancel a request, or never wait for its end.
func (all Cases) Check(t *testing.T, name string, dropped []string) {
	t.Helper()
	c, known := all[name]
	if t.Logf("%s: %d drops: %q", name, len(dropped), dropped); !known || len(dropped) == 0 {
		t.Errorf("%s is not a case of linktest, or has not used the link", name)
	}
	for method, pattern := range c.Requests {
		if !slices.ContainsFunc(dropped, regexp.MustCompile("^before "+pattern+"$").MatchString) {
			t.Errorf("%s: the link has not dropped at the request %s", name, method)
		}
	}
}
