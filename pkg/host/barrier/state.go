package barrier

import (
	"slices"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/storage/datadir"
)

// State describes how the directories in etcd's manifest relate to the history of the node. All paths are paths on
// the node.
type State struct {
	Blocked   string   // the directory in the manifest that has a barrier; "": none
	Data, Log string   // if Blocked is set: the directories since the last run; Data is "" if it has no database
	Open      []string // earlier paths without a barrier
	Stale     []Move   // foreign files at earlier paths
	Shared    bool     // Stale is set, and the current data directory has foreign files, too
	Err       error    // why Open and Stale may be incomplete
}

// State compares the history with the directories in etcd's manifest. log is "" if the log is in data. The files of
// the node are below root.
//
// It lists open paths only if the manifest names the data of the last run. Otherwise the user has changed
// something, and one of these paths may be in use again.
func (h History) State(root, data, log string) (s State) {
	local := h.below(root)
	now := History{Data: data, Log: log}.below(root)
	isEarlier := slices.ContainsFunc(h.Earlier, func(p Path) bool { return p.Dir == data })
	awaitsData := !isEarlier && isVacated(now.Data)                         // the path is the right one
	if stands, _ := (Path{Dir: now.Data}).Stands(); stands && !awaitsData { // other facts report a directory that cannot be read
		s.Blocked = data
	} else if stands, _ := (Path{Dir: now.Log, Log: true}).Stands(); stands && log != "" {
		s.Blocked = log
	}

	var disk inspector
	switch {
	case h.Data == "" || disk.stat(datadir.DBPath(local.Data)) == nil:
	case s.Blocked != "":
		s.Data = h.Data
		s.Log = h.Log
	case disk.same(local.Data, now.Data) && (h.Log == log || disk.same(local.Log, now.Log)):
		for _, p := range local.open(&disk) {
			s.Open = append(s.Open, strings.TrimPrefix(p.Dir, root))
		}

		for _, p := range local.Earlier {
			m, err := local.Stale(p)
			disk.note(err)
			if err == nil && len(m.Names) > 0 {
				s.Stale = append(s.Stale, Move{strings.TrimPrefix(m.From, root), m.Names, strings.TrimPrefix(m.To, root)})
			}
		}

		if len(s.Stale) > 0 {
			names, err := local.Foreign(Path{Dir: local.Data})
			disk.note(err)
			s.Shared = len(names) > 0
		}
	}

	s.Err = disk.err
	return s
}
