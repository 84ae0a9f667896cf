package nodesetup

import "testing"

func TestSigns(t *testing.T) {
	t.Parallel()
	const unit = "etcd.service"
	shown := map[RunnerKind]Signs{
		StaticPod:        {Found: true, Wrapped: true},
		Unit:             {Found: true, Unit: unit},
		WrappedUnit:      {Found: true, Unit: unit, Wrapped: true},
		Distribution:     {Distribution: true},
		DistributionUnit: {Found: true, Unit: unit, Distribution: true},
		UnknownRunner:    {},
	}
	for want, signs := range shown {
		r := NewRunner(signs.Kind(), signs.Unit)
		if r.Kind() != want {
			t.Errorf("%+v: got %s, want %s", signs, r.Kind(), want)
		}
		if inUnit := signs.Unit != ""; r.BySystemd() != inUnit || r.ByKubelet() == inUnit {
			t.Errorf("%s: systemd %t, kubelet %t", want, r.BySystemd(), r.ByKubelet())
		}
	}
}

// The kind may be missing, or one that only a later version knows.
func TestOtherVersions(t *testing.T) {
	t.Parallel()
	for _, kind := range []RunnerKind{"", "of-a-later-version"} {
		if unit, pod := NewRunner(kind, "etcd.service").Kind(), NewRunner(kind, "").Kind(); unit != Unit || pod != StaticPod {
			t.Errorf("%q: got %s and %s, want a unit and a static pod", kind, unit, pod)
		}
	}
}

func TestCommand(t *testing.T) {
	t.Parallel()
	if got, want := NewRunner(Unit, "my etcd.service").Command(Stop), "systemctl stop 'my etcd.service'"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := NewRunner(StaticPod, "").Command(Stop); got != "" {
		t.Errorf("a static pod has the command %q", got)
	}
}
