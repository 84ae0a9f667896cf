#!/bin/bash
# The script against which recover is measured. It runs on the workstation, and calls node.sh on all nodes simultaneously.
# usage: workstation.sh PROCEDURE NAME=PEER-URL,... [VARIANT]
set -euo pipefail
procedure=$1 members=$2 variant=${3:-}
mapfile -t nodes < <(tr , '\n' <<<"$members" | cut -d= -f1)
first=${nodes[0]} last=${nodes[-1]}
token=restored-$EPOCHSECONDS
sockets=$(mktemp -d)

login() { ssh -F ssh_config -S "$sockets/$1" -MNf "$1" >/dev/null 2>&1; }

# on NODE STEP ARG... runs a step of node.sh.
on() {
	ssh -F ssh_config -S "$sockets/$1" "$1" node.sh "${@:2}"
	echo "$1 done $2"
}

# together COMMAND... runs commands simultaneously, and fails if one of them fails.
together() {
	local command pid pids=()
	for command; do
		$command </dev/null &
		pids+=($!)
	done
	for pid in "${pids[@]}"; do wait "$pid"; done
}

# each FUNCTION calls a function for all nodes simultaneously.
each() { together "${nodes[@]/#/$1 }"; }

stop_clients() { on "$1" stop kube-apiserver kube-controller-manager kube-scheduler; }
stop() { on "$1" stop etcd kube-apiserver kube-controller-manager kube-scheduler; }

stage_backup() {
	on "$1" receive <snap.db
	on "$1" restore "$members" "$token"
}

stage_survivor() {
	[[ $1 == "$first" ]] || on "$first" send "$1"
	on "$1" restore "$members" "$token"
}

start() {
	on "$1" switch
	on "$1" await "$members"
	on "$1" start
	[[ $1 != "$first" ]] || on "$1" release
	on "$1" ready
	on "$1" wake
}

park() { on "$1" park; }

unpark() {
	on "$1" switch
	on "$1" unpark
	on "$1" wake
}

each login
case $procedure in
rewind) # the cluster serves until the new data is ready
	each stage_backup
	each stop
	each start
	;;
restore)
	together "each stop" "each stage_backup"
	each start
	;;
salvage) # only the first member has data
	together "each stop_clients" "on $first save"
	together "each stop" "each stage_survivor"
	each start
	;;
guide) # the procedure of kubernetes.io, with a snapshot of the first member
	on "$first" save
	each park
	each stage_survivor
	each unpark
	;;
replace) # the last member has lost its data; its manifest lists all members
	containers=etcd
	[[ $variant != apiserver ]] || containers+=" kube-apiserver"
	together "on $last stop $containers" "on $first replace $last ${members##*=}"
	on "$last" empty
	on "$last" start
	on "$last" ready
	on "$last" wake
	;;
*) exit 2 ;;
esac
