#!/bin/bash
# The steps of workstation.sh on a node.
set -euo pipefail
pki=/etc/kubernetes/pki
snapshot=/root/snap.db
staged=/var/lib/etcd-staged
parked=/root/manifests
manifest=/etc/kubernetes/manifests/etcd.yaml
[[ -e $manifest ]] || manifest=$parked/etcd.yaml
data=$(awk '$1 == "path:" { path = $2 } $1 == "name:" && $2 == "etcd-data" { dir = path } END { print dir }' $manifest)

ctl() { etcdctl --endpoints https://127.0.0.1:2379 --cacert $pki/etcd/ca.crt --cert $pki/etcd/peer.crt --key $pki/etcd/peer.key "$@"; }

flag() { sed -n "s/^ *- --$1=//p" $manifest; }

stopped() { [[ ! $(crictl ps -q --name '^(etcd|kube-apiserver|kube-controller-manager|kube-scheduler)$') ]]; }

# retry COMMAND... gives up after two minutes.
retry() {
	until "$@"; do
		((SECONDS < 120)) || { echo "$HOSTNAME: timeout: $*" >&2; exit 1; }
		sleep 0.1
	done
}

step=$1
shift
case $step in
stop) # CONTAINER...: without a grace period, because their state is discarded
	systemctl stop kubelet
	names=$*
	while :; do
		running=$(crictl ps -q --name "^(${names// /|})\$")
		[[ $running ]] || break
		xargs -P 0 -n 1 crictl stop -t 0 <<<"$running" >/dev/null || ((SECONDS < 60))
	done
	;;
park) # the kubelet stops the control plane, with its grace period
	mkdir -p $parked
	mv /etc/kubernetes/manifests/*.yaml $parked
	retry stopped
	;;
unpark) mv $parked/*.yaml /etc/kubernetes/manifests ;;
save) ctl snapshot save $snapshot ;;
send) ssh -F /root/.ssh/config "$1" node.sh receive <$snapshot ;;
receive) cat >$snapshot ;;
restore) # MEMBERS TOKEN
	etcdutl snapshot restore $snapshot --data-dir $staged --name "$(flag name)" \
		--initial-advertise-peer-urls "$(flag initial-advertise-peer-urls)" --initial-cluster "$1" --initial-cluster-token "$2" \
		--bump-revision 1000000000 --mark-compacted
	;;
switch)
	[[ ! -e $data ]] || mv -T "$data" "$data-before"
	mv -T $staged "$data"
	;;
replace) # NAME PEER-URL
	id=$(ctl member list | grep -F "$2" | cut -d, -f1)
	retry ctl member remove "$id"
	retry ctl member add "$1" --peer-urls "$2"
	;;
empty) rm -rf "${data:?}/member" ;;
await) # MEMBERS: members that start together wait 14 s for each other's initial corruption check
	for member in ${1//,/ }; do
		[[ ${member%%=*} != "$(flag name)" ]] || break
		retry curl -sf --http1.1 -m 0.5 -o /dev/null --cacert $pki/etcd/ca.crt --cert $pki/etcd/peer.crt --key $pki/etcd/peer.key "${member#*=}/version"
	done
	;;
start) systemctl start kubelet ;; # a new kubelet has no crash-loop backoff
release)
	retry ctl del /registry/leases/kube-system/kube-controller-manager
	retry ctl del /registry/leases/kube-system/kube-scheduler
	;;
ready) retry curl -skf -m 2 -o /dev/null https://127.0.0.1:6443/readyz ;;
wake) systemctl restart kubelet ;; # otherwise it pauses before it watches its pods again
*) exit 2 ;;
esac
