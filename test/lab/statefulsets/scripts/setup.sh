#!/bin/sh
# Prepares the data directory like Bitnami's image from chart 11: a member that its peers reject deletes its data, and joins again.
set -eu
# shellcheck source-path=SCRIPTDIR source=lib.sh
. /opt/bitnami/scripts/etcd/lib.sh

rejected='cluster ID mismatch|permanently removed|ID mismatch|"level":"fatal"'

# accepted starts etcd on trial, and reports whether its peers accept it.
accepted() {
	etcd >/tmp/trial.log 2>&1 &
	if [ "$QUIRK" = is-endless-trial ]; then # it does not notice that etcd has ended
		until grep -q 'established TCP streaming connection' /tmp/trial.log; do sleep 0.2; done
	fi
	until grep -qE "established TCP streaming connection|$rejected" /tmp/trial.log || ! kill -0 $! 2>/dev/null; do sleep 0.2; done
	kill $! 2>/dev/null || true
	wait $! || true
	! grep -E "$rejected" /tmp/trial.log
}

replace_member() {
	old=$(retry listed_id)
	[ -z "$old" ] || retry ask "$peers" member remove "$old"
	join
}

# enable_authentication waits for the new cluster, and creates the user root.
enable_authentication() {
	own=http://127.0.0.1:2379
	until ask $own endpoint health; do sleep 1; done
	! ask $own auth status | grep -q true || return 0
	retry ask $own user add "root:$ETCD_ROOT_PASSWORD"
	retry ask $own user grant-role root root
	retry ask $own auth enable
}

# The first pod does that, even if the other pods have formed the cluster before it.
if ! has_data && [ -n "${ETCD_ROOT_PASSWORD:-}" ] && [ "$ETCD_NAME" = "$MY_STS_NAME-0" ]; then
	enable_authentication &
fi

healthy=$(healthy_peers)
if ! has_data && [ "$healthy" -gt 0 ]; then
	replace_member
elif ! has_data; then
	say "starting a new cluster"
else
	chmod -R 700 "$ETCD_DATA_DIR" || true
	if [ "$healthy" -lt 2 ]; then
		start_cold
	elif ! accepted; then
		delete_data "the peers reject this member"
		replace_member
	fi
fi

# The first pod ends a temporary etcd shortly after it has become ready.
if [ "$QUIRK" = is-temporary-etcd ] && [ "$ETCD_NAME" = "$MY_STS_NAME-0" ] && [ -d "$ETCD_DATA_DIR/member" ]; then
	timeout 24 etcd || true
fi
