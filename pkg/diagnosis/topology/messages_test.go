package topology

import (
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
)

// examples has a line for each message, by the program that logs it, and what the cause has to name.
func examples() map[string]map[string]string {
	id := strings.Repeat("73cc6d80", 8)
	name := `\"etcd-cp1_kube-system_0df69e5f43554f99bfd0d1c6b2f935aa_0\"`
	return map[string]map[string]string{
		theRuntime: {
			`"Failed to run CRI service" error="failed to recover state: failed to reserve sandbox name ` + name + `: name ` + name + ` is reserved for \"` + id + `\""`: id,
			`error="failed to recover state: failed to get metadata for stored sandbox \"` + id + `\": not found"`:                                                       id,
			`panic: invalid page type: 4: 10`: "database",
			`containerd: failed to load TOML from /etc/containerd/config.toml: invalid plugin key URI "cri"`: "configuration",
		},
		theKubelet: {
			`failed to parse kubelet flag: unknown flag: --pod-infra-container-image`:                                                                     "--pod-infra-container-image",
			`failed to set feature gates from initial flags-based config: unrecognized feature gate: Old`:                                                 "Old",
			`failed to load Kubelet config file /var/lib/kubelet/config.yaml, error failed to decode`:                                                     "configuration",
			`please drain this node and delete the CPU manager checkpoint file "/var/lib/kubelet/cpu_manager_state" before restarting`:                    " /var/lib/kubelet/cpu_manager_state is",
			`failed to load kubelet config file, path: /var/lib/kubelet/config.yaml, error: kubelet config file "/var/lib/kubelet/config.yaml" was empty`: "is empty",
			`Invalid state, please drain node and remove policy state file`:                                                                               "checkpoints",
			`kubelet is configured to not run on a host using cgroup v1. cgroup v1 support is unsupported`:                                                "cgroup v1",
			`kubelet cgroup driver: "cgroupfs" is different from docker cgroup driver: "systemd"`:                                                         "driver systemd",
			`expected cgroupsPath to be of format \"slice:prefix:name\" for systemd cgroups`:                                                              "driver systemd",
			`[invalid kernel flag: vm/overcommit_memory, expected value: 1, actual value: 0]`:                                                             "protectKernelDefaults",
			`Failed to start cAdvisor inotify_init: too many open files`:                                                                                  "instance",
			`Failed to start cAdvisor inotify_add_watch /sys/fs/cgroup/memory: no space left on device`:                                                   "watch",
		},
		nodesetup.APIServerComponent: {
			`Error: unknown flag: --insecure-port`: "--insecure-port",
			`Error: invalid argument "A=true" for "--feature-gates" flag: cannot set feature gate A to true, feature is locked to false`: "gate A ",
			`Error: enable-admission-plugins plugin "PodSecurityPolicy" is unknown`:                                                      "PodSecurityPolicy",
			`--service-account-signing-key-file and --service-account-issuer are required flags`:                                         "issuer",
			`loading audit policy file: loaded illegal policy with 0 rules`:                                                              "audit policy",
			`error decoding encryption provider configuration file "/etc/kubernetes/keys.yaml"`:                                          "is invalid",
			`unable to transform key "/registry/secrets/default/a": no matching prefix found`:                                            "identity",
			`unable to transform key "/registry/secrets/default/a": invalid padding on input`:                                            "cannot read",
			`failed to perform encrypt section of the healthz check for KMS Provider vault, error: rpc error`:                            "plugin vault ",
		},
		nodesetup.EtcdComponent: {
			`flag provided but not defined: -enable-v2`:                                                                          "--enable-v2",
			`conflicting environment variable is shadowed by corresponding command-line flag`:                                    "variable",
			`--initial-advertise-peer-urls has https://10.0.0.2:2380 but missing from --initial-cluster=a=https://10.0.0.1:2380`: "peer URL",
			`cannot access data directory: open /var/lib/etcd/.touch: read-only file system`:                                     "read-only",
			`panic: detected disallowed v2 WAL for stage --v2-deprecation=write-only`:                                            "v2",
		},
	}
}

// failing returns a program that has logged a line, and the cause that the diagnosis finds without that line.
func failing(name, line string) (program, cause) {
	logged := []string{service.ShortenError(line)}
	r := &Report{Failure: &symptom.Failure{StoredWith: symptom.Unencrypted}}
	switch name {
	case theRuntime:
		r.Failure.RuntimeErrors = logged
		return r.etcdProgram(), runtimeCrashing
	case theKubelet:
		r.Failure.KubeletErrors = logged
		return r.etcdProgram(), kubeletCrashing
	case nodesetup.EtcdComponent:
		r.Failure.EtcdErrors = logged
		return r.etcdProgram(), crashing
	}
	r.Failure.ServerErrors = logged
	return r.program(name), notReady
}

func TestEachMessageHasExample(t *testing.T) {
	t.Parallel()
	matched := map[string]bool{}
	for name, lines := range examples() {
		for line, want := range lines {
			p, why := failing(name, line)
			found, known := p.knownError(why)
			if !known || !strings.Contains(p.clause(why), want) || len(found.repair(found)) == 0 {
				t.Errorf("%s: got %q, want %q", line, p.clause(why), want)
			}
			matched[name+found.pattern] = true
		}
	}

	for _, m := range messages() {
		if !slices.ContainsFunc(m.of, func(name string) bool { return matched[name+m.pattern] }) {
			t.Errorf("no example for %s", m.pattern)
		}
	}
}

// The kubelet logs the same error for a missing file and an invalid file. recover must not replace an invalid file.
func TestKubeletConfigIsOnlyWrittenIfMissing(t *testing.T) {
	t.Parallel()
	p, why := failing(theKubelet, "failed to load kubelet config file, path: /var/lib/kubelet/config.yaml")
	if steps := p.retryKubelet(why); len(steps) > 0 {
		t.Errorf("for a file that exists: %+v", steps)
	}

	p.Failure.Missing = []string{nodesetup.DefaultKubeletConfig}
	if steps := p.retryKubelet(why); len(steps) != 1 || steps[0].Do != (decision.RestoreKubeletConfig{}) {
		t.Errorf("for a file that is missing: %+v", steps)
	}
}

// systemd's next start would only repeat a known error.
func TestKnownErrorNeedsNoSecondFailure(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]cause{"unknown flag: --gone": kubeletCrashing, "the runtime is not ready yet": kubeletRetrying} {
		p, _ := failing(theKubelet, line)
		p.Failure.Kubelet = &symptom.FailedUnit{State: "activating (auto-restart)", Restarting: true}
		if got := p.whyNoPods(); got != want {
			t.Errorf("%s: got the cause %d, want %d", line, got, want)
		}
	}
}

// A log can contain the text of anybody who may create a pod, and the word of a message goes into commands for root.
func TestWordsAreNoCode(t *testing.T) {
	t.Parallel()
	const code = "$()`;'\"| >"
	for name, lines := range examples() {
		for line := range lines {
			for at := range line {
				p, why := failing(name, line[:at]+code+line[at:])
				if found, _ := p.knownError(why); strings.ContainsAny(found.word, code) {
					t.Fatalf("%s: the word is %q", line, found.word)
				}
			}
		}
	}
}
