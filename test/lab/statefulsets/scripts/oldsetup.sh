#!/bin/sh
# Prepares the data directory like Bitnami's image before chart 11: a member that prestop.sh has removed deletes its data, and
# joins again. Any other member updates its address under the ID that it has stored.
set -eu
# shellcheck source-path=SCRIPTDIR source=lib.sh
. /opt/bitnami/scripts/etcd/lib.sh

# store_id waits until the cluster lists this member, and stores its ID.
store_id() {
	until id=$(listed_id 2>/dev/null) && [ -n "$id" ] && [ -d "$ETCD_DATA_DIR" ]; do sleep 1; done
	echo "$id" >"$id_file"
}

# removed reports whether prestop.sh has removed this member. The member can end before the hook has logged the answer.
removed() {
	[ -f "$removal_log" ] && { grep -q 'removed from cluster' "$removal_log" || [ -z "$(retry listed_id)" ]; }
}

if ! has_data; then
	[ "$ETCD_INITIAL_CLUSTER_STATE" = new ] || [ -n "$(retry listed_id)" ] || join
	store_id &
	exit
fi
chmod -R 700 "$ETCD_DATA_DIR" || true
if [ "$(healthy_peers)" -lt 2 ]; then
	start_cold
elif removed; then
	delete_data "the member was removed"
	rm "$removal_log"
	join
	store_id &
elif [ -s "$id_file" ]; then
	ask "$peers" member update "$(cat "$id_file")" --peer-urls "$ETCD_INITIAL_ADVERTISE_PEER_URLS"
fi
