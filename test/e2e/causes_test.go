//go:build e2e

package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/e2e/lab"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// asInPackage installs the kubelet's unit as its package does, so that systemctl can mask and disable it.
const asInPackage = `cd /etc/systemd/system
sed -i 's/ kubelet.service//' multi-user.target
printf '[Install]\nWantedBy=multi-user.target\n' >>kubelet.service
mv kubelet.service /lib/systemd/system/
systemctl enable kubelet`

// TestAdviceOnCauses keeps an etcd with intact data from running. recover must name the cause, and must not advise a restore.
// Where recover has no action of its own, the user pastes its commands, only acts alone where a comment asks for a fix, and
// runs recover again. TestRecoverActs and TestRecoverFiles have the causes that never need a person.
func TestAdviceOnCauses(t *testing.T) {
	const (
		manifest  = lab.ManifestDir + "/etcd.yaml"
		config    = "/var/lib/kubelet/config.yaml"
		stopEtcd  = `crictl stop -t 0 $(crictl ps -q --name '^(etcd|kube-apiserver)$')`
		halt      = "systemctl stop kubelet; " + stopEtcd + "; "
		haltPods  = halt + "crictl rmp -f $(crictl pods -q --name '^etcd-'); "
		thenStart = "; systemctl start kubelet"
	)
	s := setUp(t, lab.Options{Systemd: true})
	r := &reader{scene: s, work: s.Workstation(t, map[string]string{plugin: programs()[plugin]})}
	kit.Must(t, s.objects.Set(t.Context(), "kept", "old"))
	s.node.Shell(t, asInPackage)

	for _, tc := range []struct{ named, cause, fix string }{
		{
			named: "the kubelet is masked",
			cause: halt + "systemctl mask kubelet",
		},
		{
			named: "its configuration file is invalid",
			cause: halt + "echo 'cgroupDriver: [' >>" + config + thenStart,
			fix:   "sed -i '$d' " + config,
		},
		{
			named: "cannot get the image",
			cause: haltPods + `sed -i 's|\(image: .*\)|\1-gone|' ` + manifest + thenStart,
			fix:   "sed -i 's|-gone$||' " + manifest,
		},
		{
			named: "has no flag --mistyped",
			cause: haltPods + `sed -i 's|^    - etcd$|&\n    - --mistyped|' ` + manifest + thenStart,
			fix:   "sed -i /--mistyped/d " + manifest,
		},
	} {
		t.Run(tc.named, func(t *testing.T) {
			s.node.Shell(t, tc.cause)
			if report := r.awaitCause(t, tc.named); report.Outcome == "manual" {
				r.pasteWithFix(t, report.Next, tc.fix)
			}
			requireCode(t, done, r.act(t, acceptActions))

			s.wait(t, waitBoot)
			r.awaitNothingToRecover(t)
			kit.Must(t, s.objects.Set(t.Context(), "kept", tc.named))
		})
	}
	s.requireAlive(t)
}

// manualReport is a part of the output of recover -o json.
type manualReport struct {
	Outcome, Message, Stake string
	Next                    []string
	Remedies                []struct{ Remedy string }
}

func (r *reader) dryRun(t *testing.T) (report manualReport) {
	t.Helper()
	result := r.work.Run(t, append([]string{plugin, "recover", "--dry-run", "-o", "json"}, r.work.SSH()...)...)
	kit.Must(t, json.Unmarshal([]byte(result.Stdout), &report))
	return report
}

// awaitCause returns the dry run of recover once it names a cause. No earlier diagnosis may lead to a restore.
func (r *reader) awaitCause(t *testing.T, cause string) (report manualReport) {
	t.Helper()
	r.eventually(t, func(context.Context) error {
		report = r.dryRun(t)
		planned := report.Outcome == "planned"
		if planned && report.Remedies[0].Remedy != "act" || saving.MatchString(strings.Join(report.Next, "\n")) && report.Outcome == "manual" {
			t.Fatalf("recover leads to a restore: %+v", report)
		}
		if !strings.Contains(report.Message, cause) || report.Stake == "" && !planned {
			return fmt.Errorf("recover does not name the cause: %+v", report)
		}
		return nil
	})
	return report
}

func (r *reader) awaitNothingToRecover(t *testing.T) {
	t.Helper()
	r.eventually(t, func(context.Context) error {
		if report := r.dryRun(t); report.Outcome != "nothing" {
			return fmt.Errorf("the cluster is not healthy: %+v", report)
		}
		return nil
	})
}

// pasteWithFix executes steps, and a fix on the node in the place of their comment. It opens no editor, and repeats no diagnosis.
func (r *reader) pasteWithFix(t *testing.T, steps []string, fix string) {
	t.Helper()
	for _, step := range steps {
		switch {
		case strings.HasPrefix(step, "# ") && fix != "":
			r.node.Shell(t, fix)
		case strings.HasPrefix(step, "# "), strings.Contains(step, "vi /"), strings.Contains(step, "etcd-restore recover"):
		default:
			r.enter(t, step)
		}
	}
}
