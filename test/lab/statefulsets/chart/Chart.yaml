apiVersion: v2
name: etcd
description: Three members of etcd, in the layouts of well-known charts. A file in layouts/ selects one.
version: 1.0.0
