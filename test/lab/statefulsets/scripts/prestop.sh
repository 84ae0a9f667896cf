#!/bin/sh
# Removes this member from its cluster, and logs the answer on the volume.
set -eu
# shellcheck source-path=SCRIPTDIR source=lib.sh
. /opt/bitnami/scripts/etcd/lib.sh

[ "$QUIRK" != is-idle-hook ] || exit 0 # as in the image of Milvus
id=$(cat "$id_file" 2>/dev/null || listed_id)
ask "$peers" member remove "$id" >"$removal_log" 2>&1
