package barrier

import (
	"os"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/datadir"
)

// State describes how the directories in etcd's manifest relate to the history of the node. All paths are paths on
// the node.
type State struct {
	Blocked   string   // the directory in the manifest that has a barrier; "": none
	Data, Log string   // if Blocked is set: the directories since the last run; Data is "" if it has no database
	Open      []string // earlier paths without a barrier
}

// State compares the history with the directories in etcd's manifest. log is "" if the log is in data. The files of
// the node are below root.
//
// It lists open paths only if the manifest names the data of the last run. Otherwise the user has changed
// something, and one of these paths may be in use again.
func (h History) State(root, data, log string) (s State) {
	local, now := h.below(root), History{Data: data, Log: log}.below(root)
	if stands, _ := (Path{Dir: now.Data}).Stands(); stands { // other facts report a directory that cannot be read
		s.Blocked = data
	} else if stands, _ := (Path{Dir: now.Log, Log: true}).Stands(); stands && log != "" {
		s.Blocked = log
	}
	if _, err := os.Stat(datadir.DBPath(local.Data)); h.Data == "" || err != nil {
		return s
	}
	if s.Blocked != "" {
		s.Data, s.Log = h.Data, h.Log
	} else if same(local.Data, now.Data) && (h.Log == log || same(local.Log, now.Log)) {
		for _, p := range local.open() {
			s.Open = append(s.Open, strings.TrimPrefix(p.Dir, root))
		}
	}
	return s
}
