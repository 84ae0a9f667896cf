#!/bin/sh
# Prepares the data directory, and starts etcd. The image has setup.sh or oldsetup.sh under the name setup.sh.
set -eu
/opt/bitnami/scripts/etcd/setup.sh
exec /opt/bitnami/scripts/etcd/run.sh
