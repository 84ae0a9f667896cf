package downgrade

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// etcd does not start with a flag or a feature gate that it does not know. TestEtcdFlags compares these lists with the
// real servers.
var (
	// renamedIn36 are flags of etcd 3.6 that have the prefix "experimental-" in 3.5.
	renamedIn36 = strings.Fields(`bootstrap-defrag-threshold-megabytes compact-hash-check-time compaction-batch-limit
		compaction-sleep-interval corrupt-check-time distributed-tracing-address distributed-tracing-instance-id
		distributed-tracing-sampling-rate distributed-tracing-service-name downgrade-check-time enable-distributed-tracing
		memory-mlock peer-skip-client-san-verification snapshot-catchup-entries warning-apply-duration
		watch-progress-notify-interval`)
	// newIn36 are flags of etcd 3.6 that 3.5 does not have under any name.
	newIn36 = strings.Fields(`discovery-cacert discovery-cert discovery-dial-timeout discovery-endpoints
		discovery-insecure-skip-tls-verify discovery-insecure-transport discovery-keepalive-time discovery-keepalive-timeout
		discovery-key discovery-password discovery-request-timeout discovery-token discovery-user
		experimental-warning-unary-request-duration log-format max-learners warning-unary-request-duration`)
	// gatesOf36 are the feature gates of etcd 3.6, each with its flag in 3.5, or "" if there is none.
	gatesOf36 = map[string]string{
		"CompactHashCheck":             "experimental-compact-hash-check-enabled",
		"InitialCorruptCheck":          "experimental-initial-corrupt-check",
		"LeaseCheckpoint":              "experimental-enable-lease-checkpoint",
		"LeaseCheckpointPersist":       "experimental-enable-lease-checkpoint-persist",
		"SetMemberLocalAddr":           "",
		"StopGRPCServiceOnDefrag":      "experimental-stop-grpc-service-on-defrag",
		"TxnModeWriteWithSharedBuffer": "experimental-txn-mode-write-with-shared-buffer",
	}
	// gatesNewIn37 are the feature gates of etcd 3.7 that 3.6 does not have.
	gatesNewIn37 = []string{"FastLeaseKeepAlive", "PriorityRequest"}
)

// withFlagsOf returns etcd's manifest with flags that a minor version of etcd knows. A flag of a newer version gets its
// old name, or is removed. The text only changes if there is such a flag.
func withFlagsOf(version string, m *staticpod.Manifest) (*staticpod.Manifest, error) {
	etcd, err := m.Program(nodesetup.EtcdComponent)
	if err != nil {
		return nil, err
	}

	command := translate(version, etcd.Command)
	args := translate(version, etcd.Args)
	if err := checkVariables(slices.Concat(command, args), etcd.Env); err != nil {
		return nil, err
	}
	if slices.Equal(command, etcd.Command) && slices.Equal(args, etcd.Args) {
		return m, nil
	}

	var pod corev1.Pod
	if err := yaml.Unmarshal(m.Bytes(), &pod); err != nil {
		return nil, err
	}
	c := container(&pod, etcd.Name)
	c.Command = command
	c.Args = args
	return marshal(&pod)
}

// translate returns the arguments for a minor version of etcd.
func translate(version string, args []string) (translated []string) {
	for len(args) > 0 {
		name, value, hasValue := strings.Cut(strings.TrimLeft(args[0], "-"), "=")
		n := 1
		switch {
		case !strings.HasPrefix(args[0], "-"): // the program
			name = ""
		case hasValue:
		case len(args) > 1 && !strings.HasPrefix(args[1], "-"):
			value = args[1]
			n = 2
		default:
			value = "true"
		}

		if flags, changed := translateFlag(version, name, value); changed {
			translated = append(translated, flags...)
		} else {
			translated = append(translated, args[:n]...)
		}
		args = args[n:]
	}
	return translated
}

// translateFlag returns the flags that replace one flag for a minor version of etcd.
func translateFlag(version, name, value string) (flags []string, changed bool) {
	switch {
	case version == "3.6" && name == "feature-gates":
		all := strings.Split(value, ",")
		known := slices.DeleteFunc(slices.Clone(all), func(gate string) bool {
			gate, _, _ = strings.Cut(gate, "=")
			return slices.Contains(gatesNewIn37, strings.TrimSpace(gate))
		})
		if len(known) == 0 {
			return nil, true
		}
		return []string{"--feature-gates=" + strings.Join(known, ",")}, len(known) < len(all)
	case version != "3.5":
		return nil, false
	case name == "feature-gates":
		for gate := range strings.SplitSeq(strings.ReplaceAll(value, " ", ""), ",") {
			if gate, enabled, _ := strings.Cut(gate, "="); gatesOf36[gate] != "" {
				flags = append(flags, "--"+gatesOf36[gate]+"="+enabled)
			}
		}
		return flags, true
	case slices.Contains(renamedIn36, name):
		return []string{"--experimental-" + name + "=" + value}, true
	case name == "v2-deprecation" && value == "write-only-skip-check": // the value is new in 3.6
		return nil, true
	}
	return nil, slices.Contains(newIn36, name)
}

// checkVariables checks that no setting of etcd is both a flag and a variable, because etcd does not start then.
func checkVariables(args []string, variables []staticpod.EnvVar) error {
	for _, arg := range args {
		name, _, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		variable := "ETCD_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_"))
		if strings.HasPrefix(arg, "-") && slices.ContainsFunc(variables, func(v staticpod.EnvVar) bool { return v.Name == variable }) {
			return fmt.Errorf("etcd does not start with both --%s and the variable %s", name, variable)
		}
	}
	return nil
}
