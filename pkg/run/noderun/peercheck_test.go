package noderun

import "testing"

func TestMayCheckPeers(t *testing.T) {
	t.Parallel()
	const usual = "--feature-gates=InitialCorruptCheck=true"
	for flag, want := range map[string]bool{
		usual: true,
		"--experimental-initial-corrupt-check=true": true,
		"--feature-gates=AllAlpha=true":             true,
		"--feature-gates=LeaseCheckpoint=true":      false,
		"--log-level=info":                          false,
	} {
		if got := mayCheckPeers(newWorld(t, "kubeadm-1.37.yaml", usual, flag).facts.Etcd); got != want {
			t.Errorf("%s: got %t", flag, got)
		}
	}
}
