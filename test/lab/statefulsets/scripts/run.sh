#!/bin/sh
# Starts etcd. The variables of an earlier join take precedence over those of the pod.
set -eu
# shellcheck source-path=SCRIPTDIR source=lib.sh
. /opt/bitnami/scripts/etcd/lib.sh
# shellcheck source=/dev/null
[ ! -f "$join_file" ] || . "$join_file"
exec etcd
