# shellcheck shell=bash
# One node: boot it, run something on it, pull its plug.

# init_of NODE prints the first process of a node, with which all others end. It tries the last result first, because
# pgrep reads all processes of all labs.
init_of() {
	local pattern="^(tini -s -g -- bash [^ ]*/init\.sh|systemd) $nodes/$1 " last=$lab/$1.init pid args
	if { read -r pid <"$last" && mapfile -d '' args <"/proc/$pid/cmdline"; } 2>/dev/null && [[ ${args[*]} =~ $pattern ]]; then
		echo "$pid"
	else
		pgrep --oldest -f "$pattern" | tee "$last" || true
	fi
}

is_up() { [[ $(init_of "$1") ]]; }

any_node='(cp|w|etcd)[1-5]' # control-plane nodes, workers, and hosts that only run etcd

# number_of NODE is 11 for cp1, 21 for w1 and 31 for etcd1: the end of its address.
number_of() {
	local number=${1/#cp/1}
	number=${number/#w/2}
	echo "${number/#etcd/3}"
}

address_of() { echo "$network$(number_of "$1")"; }

# url_of NODE PORT is where one of its servers is.
url_of() { echo "https://$(in_url "$(address_of "$1")"):$2"; }

# pods_of NODE is the network of its pods.
pods_of() {
	if [[ $ip_family == 6 ]]; then echo "fd44:0:0:$(number_of "$1")::/64"; else echo "10.244.$(number_of "$1").0/24"; fi
}

known() { [[ ${1:-} =~ ^$any_node$ && -d $nodes/$1/etc ]] || die "no node '${1:-}': there are: $(node_names | xargs)"; }

node_names() { ls "$nodes" 2>/dev/null || true; }

# control_plane prints the nodes that have an API server.
control_plane() { node_names | grep ^cp; }

# kubernetes_nodes prints the nodes that are in the Kubernetes cluster.
kubernetes_nodes() { node_names | grep -v ^etcd; }

has_etcd_hosts() { node_names | grep -q ^etcd; }

# etcd_nodes prints the nodes that run etcd.
etcd_nodes() { node_names | grep ^etcd || control_plane; }

# runs_containers NODE succeeds unless it is an etcd host like kubespray's, which has only etcd.
runs_containers() { [[ -f $nodes/$1/etc/systemd/lab/containerd.service ]]; }

node_exec() {
	known "${1:-}"
	local node=$1 init
	shift
	init=$(init_of "$node")
	[[ $init ]] || die "$node is off"
	exec_at "$init" "$@"
}

exec_at() {
	local init=$1 proxy=()
	shift
	((!inhabited)) || read -ra proxy < <(proxy_variables)
	nsenter --target "$init" --mount --uts --net --pid --cgroup --wdns=/root \
		env -i PATH=/opt/bin:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin HOME=/root TERM="${TERM:-dumb}" "${proxy[@]}" "$@"
}

# node_kubelet NODE stop|start, as systemctl would: a stopped kubelet is back
# after a boot.
node_kubelet() {
	if [[ $node_init == systemd && ${2:-} == @(stop|start) ]]; then
		node_exec "$1" systemctl "$2" kubelet
		return
	fi
	case ${2:-} in
	stop) node_exec "$1" bash -c 'touch /run/kubelet-stopped; pkill -x kubelet; while pgrep -x kubelet; do sleep 0.1; done >/dev/null' ;;
	start) node_exec "$1" rm -f /run/kubelet-stopped ;;
	*) die "kubelet NODE stop or start" ;;
	esac
}

# poweroff NODE... kills all before it waits for any. Nothing answers at the address of a machine that is
# off, not even to refuse a connection.
poweroff() {
	local node init inits=()
	each known "$@"
	for node; do
		init=$(init_of "$node")
		[[ -z $init ]] || inits+=("$init")
	done
	((${#inits[@]})) || return 0
	# The first process of a node comes last. Otherwise, a program could still write that systemd does not answer.
	for init in "${inits[@]}"; do pgrep --ns "$init" --nslist pid; done | sort -rn | xargs kill -KILL 2>/dev/null || true
	kill -KILL "${inits[@]}" 2>/dev/null || true
	for node; do
		until_true 20 gone "$node" || die "$node does not end"
		remove_cgroups "$node"
		ip link set "$bridge-$node" down
	done
}

gone() { ! is_up "$1" && [[ -z $(ip netns pids "$bridge-$1") ]]; }

# watch_files lets every kubelet watch its folder of manifests, however many labs there
# are: one that may not looks at it three times a minute.
watch_files() {
	local limit=/proc/sys/fs/inotify/max_user_instances
	(($(<$limit) >= 2048)) || echo 2048 >$limit || say "$limit cannot be raised: kubelets may be slow to see manifests"
}

node_poweron() {
	known "$1"
	if is_up "$1"; then
		say "$1 is up"
		return
	fi
	settle_versions
	watch_files
	remove_cgroups "$1"
	connect "$1"
	local first=(tini -s -g -- bash) path=$programs
	runs_containers "$1" || path=$etcd_bin
	[[ $node_init != systemd ]] || first=(bash) # it has to be the first process itself
	# In a session of its own, so that a key pressed in a terminal is not for the node.
	(
		enter_cgroups "$1"
		exec setsid --fork env -i nsenter --net="/run/netns/$bridge-$1" \
			unshare --fork --pid --kill-child --mount --uts --cgroup \
			"${first[@]}" "$here/init.sh" "$nodes/$1" "$node_init" "$path" "$cgroup" "$(cgroup_roots | xargs)" \
			>>"$nodes/$1/init.log" 2>&1 </dev/null
	)
	until_true 30 serves "$1" || die "$1 did not come up: $nodes/$1/init.log, $nodes/$1/var-log/containerd.log"
}

serves() {
	local init
	init=$(init_of "$1")
	[[ $init ]] || return 1
	if runs_containers "$1"; then
		exec_at "$init" timeout 5 ctr version
	else
		exec_at "$init" systemctl is-active multi-user.target
	fi
}

make_bridge() {
	[[ -e /sys/class/net/$bridge ]] || ip link add "$bridge" type bridge
	ip addr replace "$gateway/$prefix" dev "$bridge" "${flags[@]}"
	ip link set "$bridge" up
}

connect() {
	local netns=$bridge-$1
	make_bridge
	if [[ -e /run/netns/$netns ]]; then
		ip link set "$netns" up
	else
		add_cable "$1"
	fi
	((!inhabited)) || route_pods "$netns"
}

# route_pods NETNS lets pods reach those of other nodes: a node answers ARP requests for the addresses of its own pods. The
# namespace outlives a power cut, but the rules of kube-proxy must not.
route_pods() {
	ip -n "$1" route replace "$pods" dev eth0
	ip netns exec "$1" sh -ec 'cd /proc/sys/net/ipv4; echo 1 >conf/eth0/proxy_arp; echo 0 >neigh/eth0/proxy_delay; iptables -w -t nat -F'
}

add_cable() {
	local netns=$bridge-$1
	ip netns add "$netns"
	ip link add "$netns" type veth peer name eth0 netns "$netns"
	ip link set "$netns" master "$bridge" up
	ip -n "$netns" addr add "$(address_of "$1")/$prefix" dev eth0 "${flags[@]}"
	ip -n "$netns" link set eth0 up
	ip -n "$netns" link set lo up
	ip -n "$netns" route add default via "$gateway"
}

# install_node NODE makes the disks of a new node. etc covers the machine's /etc;
# the others are the node's alone.
install_node() {
	local node=$1 dir=$nodes/$1
	mkdir -p "$dir"/{etc,etc-work,etc-kubernetes,var-lib,var-log,opt,root/.ssh,tmp}
	mkdir -p "$dir"/etc/{kubernetes,ssh,containerd,cni/net.d} "$dir"/var-lib/{etcd,kubelet,containerd,cni}
	chmod 700 "$dir/var-lib/etcd" "$dir/root" "$dir/root/.ssh"
	chmod 1777 "$dir/tmp"

	echo "$node" >"$dir/etc/hostname"
	{
		printf '%s localhost\n' 127.0.0.1 ::1
		local other
		for other in {cp,w,etcd}{1..5}; do echo "$(address_of "$other") $other"; done
	} >"$dir/etc/hosts"
	echo "nameserver $gateway" >"$dir/etc/resolv.conf" # it refuses all queries, so kubeadm and CoreDNS reach no other machine
	[[ -f $lab/ssh_key ]] || ssh-keygen -q -t ed25519 -N '' -f "$lab/ssh_key"
	install -m 600 "$lab/ssh_key.pub" "$dir/root/.ssh/authorized_keys"
	ssh-keygen -q -t ed25519 -N '' -f "$dir/etc/ssh/lab_host_key"
	render sshd_config >"$dir/etc/ssh/sshd_config"
	render containerd.toml "PAUSE=$(<"$images/pause-reference")" >"$dir/etc/containerd/config.toml"
	mkdir -p "$dir/etc/containerd/certs.d/_default" # nodes ask only this machine for images
	echo "server = 'http://$(in_url "$gateway"):5000'" >"$dir/etc/containerd/certs.d/_default/hosts.toml"
	render cni.conflist "PODS=$(pods_of "$node")" >"$dir/etc/cni/net.d/10-lab.conflist"
	mkdir -p "$dir/etc/systemd"
	cp -r "$here/systemd" "$dir/etc/systemd/lab"
	[[ $node != etcd* || $etcd_run != systemd ]] || rm "$dir"/etc/systemd/lab/{containerd,kubelet}.service
	((!inhabited)) || harden_disks "$node"
}
