# shellcheck shell=sh disable=SC2034 # the other scripts use the variables
# The functions that both generations of scripts use.

join_file=$ETCD_DATA_DIR/new_member_envs
id_file=$ETCD_DATA_DIR/member_id
removal_log=/bitnami/etcd/member_removal.log

# The client URLs of the other members, separated by commas.
peers=$(echo "$ETCD_INITIAL_CLUSTER" | tr , '\n' | grep -v "^$ETCD_NAME=" | sed 's/.*=//; s/:2380$/:2379/' | paste -s -d ,)

say() { echo "setup: $*" >&2; }

# ask ENDPOINTS ARG... runs etcdctl as root.
ask() {
	endpoints=$1
	shift
	etcdctl --endpoints "$endpoints" --dial-timeout 5s ${ETCD_ROOT_PASSWORD:+--user "root:$ETCD_ROOT_PASSWORD"} "$@"
}

# retry COMMAND... repeats a command for at least half a minute. etcd refuses changes of its members for five seconds after a
# member has connected.
retry() {
	for _ in $(seq 30); do
		! "$@" || return 0
		sleep 1
	done
	return 1
}

has_data() { [ -n "$(ls -A "$ETCD_DATA_DIR" 2>/dev/null)" ]; }

# healthy_peers prints how many of the other members have a quorum.
healthy_peers() { ask "$peers" endpoint health 2>&1 | grep -c ' is healthy' || true; }

# listed_id prints the ID under which the other members know this member's address, or nothing. It fails if they do not answer.
listed_id() {
	list=$(ask "$peers" member list) || return 1
	echo "$list" | grep -F "$ETCD_INITIAL_ADVERTISE_PEER_URLS" | cut -d , -f 1
}

delete_data() {
	say "deleting the data: $*"
	rm -rf "$ETCD_DATA_DIR"
}

# join adds this member to the cluster, and stores the variables with which etcd joins.
join() {
	say "joining the cluster"
	answer=$(retry ask "$peers" member add "$ETCD_NAME" --peer-urls "$ETCD_INITIAL_ADVERTISE_PEER_URLS")
	mkdir -p "$ETCD_DATA_DIR"
	echo "$answer" | sed -n 's/^ETCD_/export &/p' >"$join_file"
}

# start_cold prepares the start of a member that has data, but too few healthy peers.
start_cold() {
	say "too few peers are healthy"
	[ "$ETCD_DISASTER_RECOVERY" = yes ] || return 0
	snapshot=$(find /snapshots -name 'db-*' | sort | tail -n 1)
	[ -n "$snapshot" ] || { say "there is no snapshot to recover from"; exit 1; }
	delete_data "recovering from $snapshot"
	etcdutl snapshot restore "$snapshot" --data-dir "$ETCD_DATA_DIR" --name "$ETCD_NAME" --initial-cluster "$ETCD_INITIAL_CLUSTER" \
		--initial-cluster-token "$ETCD_INITIAL_CLUSTER_TOKEN" --initial-advertise-peer-urls "$ETCD_INITIAL_ADVERTISE_PEER_URLS"
}
