//go:build linux

package main

// A row is a command line. Its first word selects the program: "x" is etcdctl-snapshot-x, and "k" is kubectl etcd-restore.
// newNode defines the words in capitals. A row must not change the node outside /out, because all rows share the node.

// startRows only print text that is in the program.
var startRows = []string{
	"x version",
	"x --help",
	"x completion bash",
	"x __complete restore --",
	"k version",
	"k --help",
	"k restore --help",
	"k help",
	"k help cluster",
	"k completion bash",
	"k __complete restore --",
	"k __complete restore --ignore-preflight-errors D",
}

// fileRows work on snapshots and archives.
var fileRows = []string{
	"x save new.db ETCD",
	"x save new.db.gz --from /s.db",
	"x save new.db --from /archive",
	"x status /s.db",
	"x status /archive",
	"x verify /s.db",
	"x verify /archive",
	"x hashkv /s.db",
	"x restore /s.db --data-dir new",
	"x restore /archive --data-dir new",
	"x undo /s.db /filler/ --prefix --allow-other-cluster ETCD",
	"x archive new --once --spool spool ETCD",
	"x archive keygen",
	"x archive copy /archive new",
	"x archive prune /archive --keep 1h",
	"x archive drill /archive",
	"k ls /s.db",
	"k ls /s.db pods",
	"k get /s.db pods -n team-1",
	"k get /s.db pods -A -o yaml",
	"k diff /s.db /archive",
	"k diff /s.db ETCD",
	"k log /archive",
	"k check-encryption /s.db",
	"k archive keygen",
	"k archive copy /archive new",
	"k archive prune /archive --keep 1h",
	"k archive drill /archive",
}

// nodeRows work on the node.
var nodeRows = []string{
	"k",
	"k status --local",
	"k check --local --wait 0s",
	"k save new.db --local",
	"k plan /s.db --local",
	"k recover --dry-run --local",
	"k ready /archive --local",
	"k report --local",
	"k prune --local",
	"k fix-paths --local",
	"k archive status /archive --local",
	"k node status",
	"k node check --wait 0s",
	"k node plan /s.db",
	"k node save new.db",
	"k node runs",
	"k node follow RUN",
	"k node prune",
	"k node fix-paths",
	"k node send /var/lib/etcd-restore/uploads/lent-one.db",
}

// requestRows are the requests of a workstation.
var requestRows = []string{
	"k node request status",
	"k node request role",
	"k node request machine",
	"k node request check",
	"k node request runs",
	`k node request journal {"Run":"RUN"}`,
	"k node request prune",
	"k node request fix-paths",
	"k node request fix",
	`k node request reach-peer ["PEER"]`,
	`k node request describe {"Snapshot":{"Path":"/s.db"}}`,
	`k node request decide {"Snapshot":{"Path":"/s.db"},"Basis":{"InitialCluster":"m1=PEER","Now":"NOW"}}`,
	`k node request objects {"Path":"/s.db","Limit":60000000000}`,
	`k node request has "SUM"`,
	`k node request import {"Path":"/s.db","Size":SIZE,"SHA256":"SUM"} --state-dir /out`,
	`k node request export {"File":{"path":"/s.db","size":SIZE,"sha256":"SUM"},"To":"/out/new.db"}`,
	`k node request compare {"Name":"one"}`,
	`k node request drop {"Name":"two"}`,
	"k node request pki",
	"k node request encryption-config",
	`k node request directory {"Path":"/archive","Inspect":true}`,
	"k node request install-archiver --state-dir /out",
	"k node request remove-archiver --state-dir /out",
	"k node request check-sweep",
	"k node request sweep --state-dir /out",
	"k node request sweep-agents",
	"k node request sweep-other-programs",
}

// outageRows read the data directory of the killed member.
var outageRows = []string{
	"x revision /var/lib/etcd",
	"x salvage /var/lib/etcd -o new.db",
	"k status --local",
	"k plan /s.db --local",
	"k recover --dry-run --local",
	"k node status",
	"k node plan /s.db",
	"k node save new.db",
	"k node request status",
	"k node request check",
}
