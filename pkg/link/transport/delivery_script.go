package transport

import (
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/reason"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeprogram"
)

// linePrefix begins every line that a script prints.
const linePrefix = "etcd-restore: "

// PartSuffix ends the name of a stream that is still arriving.
const PartSuffix = ".part"

// NodeTools is the directory in which a pod without the node's processes may have the node's /usr, as usr.
const NodeTools = "/.node"

// SparePlaces returns the directories that replace Programs on a host where the program cannot be stored or run
// there, the best one first.
func SparePlaces() []string {
	return []string{"/opt/etcd-restore-bin", "/usr/local/etcd-restore-bin", "/run/etcd-restore-bin", "/dev/shm/etcd-restore-bin"}
}

// SpareDirs returns the directories in which a node makes a snapshot for a workstation if the disk of its state directory
// is full or read-only, the best one first. Only Dir has any.
func SpareDirs(stateDir string) []string {
	if stateDir != Dir {
		return nil
	}
	return []string{"/tmp/etcd-restore-spare", "/dev/shm/etcd-restore-spare"}
}

// functions begins both scripts. They must work in any sh, and be quoted for any login shell: so they become one line, and
// have no single quotes. Each script defines tool, which prints the command line of an optional tool, and
// unwritten, which ends the script after a failed write.
//
//   - executes reports whether a new file of that name could run, before any byte is sent.
//   - receive collects the stream in the directory $1, and unpacks it to $new. Counting the bytes moves descriptor 3 to
//     their end. The other descriptors remain valid if another session finishes first, and removes the part.
//   - finish lets the program remove its other versions, which it refuses while they may be in use.
const functions = `set -eu; umask 077; export LC_ALL=C;
say() { echo etcd-restore: "$@"; };
fail() { say "$@" >&2; exit 1; };
remove() { rm -f "$@" 2>/dev/null || true; };
own() { for d in "$@"; do [ -d "$d" ] && [ ! -L "$d" ] && [ -O "$d" ] || return 1; done; };
executes() {
  true > "$1" && chmod 0700 "$1" || fail write "$dir";
  code=0; "$1" 2>/dev/null </dev/null || code=$?; remove "$1"; [ $code != 126 ];
};
damaged() { remove "$part" "$new"; [ ! -e "$part" ] || true > "$part"; say damaged; exit 0; };
receive() {
  encoding=plain; unpack=cat; wc=$(tool wc);
  for e in zstd gzip; do found=$(tool $e); if [ "$found" ]; then encoding=$e; unpack="$found -dc"; break; fi; done;
  say missing $encoding;
  read -r stream size; part=$1/$stream@PART;
  if [ -L "$part" ] || { [ -e "$part" ] && [ ! -O "$part" ]; }; then rm -f "$part"; fi;
  exec 3<>"$part" 4<"$part" 5<"$part";
  if [ "$wc" ]; then say have $(cat <&3 | $wc -c); else say have 0; fi;
  why=$(cat 2>&1 >&3) || case $why in *write*) unwritten;; esac;
  if [ "$wc" ] && [ $($wc -c <&4) -lt "$size" ]; then say short; exit 0; fi;
  why=$($unpack 2>&1 <&5 >"$new") || if $unpack <"$part" >/dev/null 2>&1; then unwritten; else damaged; fi;
  exec 3>&- 4<&- 5<&-; chmod 0700 "$new";
};
finish() {
  for base in @PROGRAMS @SPARE; do for other in "$base"/*; do
    if [ -e "$other" ] && [ "$other" != "$base/$digest" ]; then
      "$1" node request sweep-other-programs >/dev/null 2>&1 </dev/null || true; break 2;
    fi;
  done; done;
  say there "$1"; exit 0;
};
`

// onHost hashes the program each time before it starts it. Only root can write to its directory, so no other user can
// replace it after that. openssl is optional: it uses the SHA instructions of the processor, and so can be ten times as
// fast as sha256sum.
//
// An installed program is only the second choice, because an upgrade could replace it during a run.
//
//   - place returns if the program cannot be stored or run in $1. The script fails with the cause of the first place.
//   - unfit finds that cause for a directory that may not exist.
//   - sticky reports whether other users cannot replace root's entries of a directory to which they can write.
//   - beat prints empty lines, so that the link does not look dead during a slow upload.
const onHost = `for tool in id uname sha256sum stat cut mkdir chmod mv rm cat wc readlink; do command -v $tool >/dev/null || fail tool $tool; done;
[ "$(id -u)" = 0 ] || fail root;
tool() { if command -v $1 >/dev/null; then echo $1; fi; };
intact() {
  [ -f "$1" ] && [ ! -L "$1" ] && [ -O "$1" ] &&
  [ "$({ openssl dgst -sha256 -r < "$1" 2>/dev/null || sha256sum < "$1"; } | cut -d " " -f 1)" = "$digest" ];
};
protected() {
  p=$1; while [ "$p" ]; do
    case $(stat -c "%u %A" "$p" 2>/dev/null) in "0 "[d-]????-??-?) p=${p%/*};; *) return 1;; esac;
  done;
};
sticky() { [ "$(stat -c "%u %a" "$1" 2>/dev/null)" = "0 1777" ] && protected "${1%/*}"; };
private() {
  for d in "$@"; do
    [ -L "$d" ] || [ -e "$d" ] || mkdir -p "$d" || return 1;
    own "$d" || fail folder "$d";
    [ "$(stat -c %a "$d")" = 700 ] || chmod 0700 "$d" || protected "$d" || return 1;
  done;
};
roomy() {
  set -- $(stat -f -c "%b %f %S %c %d" "$1" 2>/dev/null);
  [ $# = 5 ] || return 0;
  { [ $1 = 0 ] || [ $2 -ge $((room / $3)) ]; } && { [ $4 = 0 ] || [ $5 != 0 ]; };
};
unfit() {
  [ -z "$cause" ] || return 0;
  p=$1; while [ "${p%/*}" ] && [ ! -d "$p" ]; do p=${p%/*}; done;
  if [ ! -w "$p" ]; then cause="readonly $p"; elif roomy "$p"; then cause="write $p"; else cause="full $p"; fi;
};
unwritten() { remove "$part" "$new"; say unwritten "$dir"; exit 0; };
beat() { while sleep 1 >/dev/null && echo; do :; done 2>/dev/null </dev/null & trap "kill $! 2>/dev/null || true" EXIT; };
starts() { "$1" version >/dev/null </dev/null; };
use() { if intact "$1" && starts "$1" 2>/dev/null; then finish "$1"; fi; };
installed() {
  for f in /usr/local/bin/@NAME /usr/bin/@NAME /opt/bin/@NAME $(command -v @NAME); do
    if f=$(readlink -f "$f") && protected "$f"; then use "$f"; fi;
  done;
};
place() {
  dir=$1/$digest; file=$dir/@NAME; new=$file.$$;
  private "$1" "$dir" || { unfit "$1"; return; };
  use "$file";
  case " $skip " in *" $dir "*) echo "a write in $1 has failed" >&2; unfit "$1"; return;; esac;
  roomy "$dir" && true > "$new" || { unfit "$1"; return; };
  executes "$new" || { cause=${cause:-noexec}; return; };
  if intact "$file"; then chmod 0700 "$file"; else
    beat; receive "$dir"; intact "$new" || damaged; mv -f "$new" "$file"; remove "$dir"/*@PART;
  fi;
  if starts "$file"; then finish "$file"; fi;
  installed; fail exec "$file";
};
say machine "$(uname -m)"; read -r digest room skip; cause=;
if private @DIR; then place @PROGRAMS; else unfit @DIR; fi;
installed;
for spare in @SPARE; do
  protected "${spare%/*}" || sticky "${spare%/*}" || continue;
  own "$spare" || mkdir "$spare" 2>/dev/null || continue;
  place "$spare"; rmdir "$spare/$digest" "$spare" 2>/dev/null || true;
done;
fail $cause`

// inPod needs only cat and chmod. The image of kube-proxy has no sha256sum, gzip or mkdir. If the pod sees the processes
// of the node or has NodeTools, it uses the node's tools, with the node's libraries. Without mkdir, the part is in the
// pod's directory $1, and ends with the pod.
//
// Damaged code may never end, so sha256sum or the checksum of a compressed stream checks a copy before it starts. The
// program also checks itself when it installs itself, which is the only check in a pod without these tools. A program
// that crashes counts as damaged, unless it arrived compressed.
//
//   - differs reports whether sha256sum has found a wrong hash.
const inPod = `for tool in cat chmod; do command -v $tool >/dev/null || fail tool $tool; done;
unwritten() { echo "$why" >&2; remove "$part" "$new"; fail write "$dir"; };
tool() {
  if command -v $1 >/dev/null; then echo $1; return; fi;
  for host in /proc/1/root @TOOLS; do
  for loader in $host/usr/lib/*/ld-linux*.so.? $host/usr/lib64/ld-linux*.so.? $host/usr/lib/ld-linux*.so.?; do for bin in usr/bin bin; do
    line="$loader --library-path ${loader%/*}:$host/usr/lib64 $host/$bin/$1";
    if $line --version >/dev/null 2>&1 </dev/null; then echo "$line"; return; fi;
  done; done; done;
};
differs() {
  sha256sum=$(tool sha256sum);
  sum=$(${sha256sum:-false} 2>/dev/null <"$1") && [ "${sum%% *}" != "$digest" ];
};
say machine "$(uname -m 2>/dev/null || cat /proc/sys/kernel/arch 2>/dev/null)"; read -r digest room;
dir=@PROGRAMS/$digest; file=$dir/@NAME; new=$1/@NAME.$$;
if own @DIR @PROGRAMS "$dir" && [ -s "$file" ] && ! differs "$file" &&
  "$file" node install "$digest" >/dev/null 2>&1 </dev/null; then finish "$file"; fi;
mkdir=$(tool mkdir);
for d in @DIR @PROGRAMS "$dir"; do
  [ -e "$d" ] || ${mkdir:-false} "$d" 2>/dev/null || true;
  own "$d" && chmod 0700 "$d" || { dir=$1; break; };
done;
executes "$new" && executes "$dir/probe.$$" || fail noexec;
receive "$dir";
if [ $encoding = plain ] && differs "$new"; then damaged; fi;
code=0; why=$("$new" node install "$digest" -o json 2>&1 </dev/null) || code=$?;
remove "$new";
case $code:$why in
  0:*) remove "$dir"/*@PART; executes "$file.$$" || fail noexec; finish "$file";;
  *@DAMAGED*) damaged;;
  *message_type*) echo "$why" >&2; fail install;;
  137:*) exit 137;;
  12[67]:*) ;;
  *) [ $encoding != plain ] || damaged;;
esac;
echo "$why" >&2; fail exec`

// HostScript returns the script for root on a host.
func HostScript() string { return expand(onHost) }

// PodScript returns the command for a container. tmp is a directory that only belongs to its pod.
func PodScript(tmp string) []string { return []string{"sh", "-c", expand(inPod), "sh", tmp} }

func expand(script string) string {
	return strings.NewReplacer(
		"@DIR", Dir, "@PROGRAMS", Programs, "@SPARE", strings.Join(SparePlaces(), " "), "@NAME", nodeprogram.Name,
		"@PART", PartSuffix, "@TOOLS", NodeTools, "@DAMAGED", string(reason.TransferDamaged),
	).Replace(strings.Join(strings.Fields(functions+script), " "))
}
