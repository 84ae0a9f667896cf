# shellcheck shell=bash
# Prints the state of a node. Each line has a name, a tab, and a value. A name that occurs again gets a longer value.

# "/PATH" has the checksum of a file, or the target of a link. "mode /PATH" has its type, mode and owner. This leaves out what
# running programs keep writing. etcd's open files have the value "open".
roots=(/etc /root /tmp /var/lib)
! is_kubeadm || roots+=(/opt /var/backups /lib/systemd/system)
volatile='/etc/systemd/lab|/var/lib/(containerd|cni|systemd)|.*/member/(wal/.*\.tmp|snap/.*\.snap)'
volatile+='|/var/lib/kubelet/(pods|plugins.*|device-plugins|pod-resources|checkpoints|image_manager|.*_state)'
volatile+='|/tmp/kubelet-detect-safe-umount[0-9]*' # a kubelet that ends during its start leaves it behind
files() { find "${roots[@]}" -ignore_readdir_race -regextype posix-extended -regex "$volatile" -prune -o "$@"; }

open=$(for pid in $(pgrep -x etcd); do find "/proc/$pid/fd" -lname '/*' -printf '%l\n'; done)
listing=$(
	files -printf 'mode %p\t%M %U:%G\n' ! -type f -printf '%p\t%y %l\n'
	files -type f -print | grep -xF "$open" | sed 's/$/\topen/'
	files -type f -print | grep -vxF "$open" | xargs -d '\n' cksum | sed -E 's/^([0-9]+ [0-9]+) (.*)/\2\tchecksum \1/'
)

printf 'host name\t%s\n' "$(hostname)"

# "NAME.service" has the process of a running unit.
systemctl show --property Id,MainPID '*.service' |
	awk -v RS= '{ for (i = 1; i <= NF; i++) { split($i, pair, "="); unit[pair[1]] = pair[2] } } unit["MainPID"] { print unit["Id"] "\t" unit["MainPID"] }'

# "container PROGRAM" has the process of a container. The runtime itself may be stopped.
ps -e -o pid=,ppid=,comm= | awk '
	{ parent[$1] = $2; name[$1] = $3 }
	END { for (pid in name) if (name[parent[pid]] == "containerd-shim" && name[pid] !~ /^(pause|runc)/) print "container " name[pid] "\t" pid }' | sort

# The names that begin with "etcd " only exist while etcd answers.
if [[ $open ]] && list=$(etcdctl member list); then
	printf 'etcd members\t%s\n' "$(xargs <<<"$list")"
	printf 'etcd alarms\t%s\n' "$(etcdctl alarm list | sort | xargs)"
	for prefix in /kept /registry/configmaps/ /registry/secrets/; do
		etcdctl get --prefix --keys-only -w fields $prefix | awk -F '"' '$2 == "Key" { key = $4 } $2 == "ModRevision" { print "etcd key " key "\trevision" $3 }'
	done
	printf 'etcd role of the Node\t%s\n' "$(etcdctl get /registry/minions/cp1 | grep -ao 'node-role.kubernetes.io/[a-z-]*' | wc -l)"
fi

# A file that has vanished in the meantime was a temporary file of another program.
awk -F '\t' 'NR == FNR { exists[$0]; exists["mode " $0]; next } $1 in exists' <(files -print) - <<<"$listing"
