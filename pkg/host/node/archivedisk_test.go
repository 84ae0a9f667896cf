package node

import "testing"

func TestDiskRisk(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		archive uint64
		data    Data
		risks   int
	}{
		"with the data":      {1, Data{Dir: Directory{Device: 1}}, 1},
		"with the log":       {1, Data{Dir: Directory{Device: 2}, WAL: &Directory{Device: 1}}, 1},
		"on another disk":    {1, Data{Dir: Directory{Device: 2}}, 0},
		"a bucket":           {0, Data{Dir: Directory{Device: 2}}, 0},
		"a bucket, no etcd":  {0, Data{}, 0},
		"etcd on other host": {1, Data{}, 0},
	} {
		f := &Facts{Data: tc.data}
		f.Archiver.Status.Device = tc.archive
		if f.addDiskRisk(t.TempDir()); len(f.Archiver.Status.Risks) != tc.risks {
			t.Errorf("%s: %+v", name, f.Archiver.Status.Risks)
		}
	}
}
