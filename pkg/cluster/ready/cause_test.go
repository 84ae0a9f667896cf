package ready

import "testing"

func TestCause(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		backup string
		answer Answer
		want   string
	}{
		{"", No, "ssh access is missing; no backup is known"},
		{"snapshot.db", No, "ssh access is missing; the backup cannot be read"},
		{"", Unknown, `could not check "ssh" and "backup"`},
	} {
		r := &Report{Backup: c.backup}
		if got := r.Cause(Disaster{Answer: c.answer, Because: []string{ssh, backup}}); got != c.want {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}

func TestNeededPreparationsHaveSummaries(t *testing.T) {
	t.Parallel()
	for _, d := range prepared(t, 3, nil).disasters() {
		for _, name := range d.needs {
			if summaries[name] == "" {
				t.Errorf("%s needs %s, which has no summary", d.name, name)
			}
		}
	}
}
