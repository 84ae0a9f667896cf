# Both programs, a shell, which helper pods start with, and the authorities that public stores
# are signed by. goreleaser has the programs ready for each platform.
FROM alpine:3.23
ARG TARGETPLATFORM
COPY $TARGETPLATFORM/kubectl-etcd_restore $TARGETPLATFORM/etcdctl-snapshot-x /usr/local/bin/
COPY LICENSE bin/THIRD_PARTY_NOTICES /
ENTRYPOINT ["/usr/local/bin/kubectl-etcd_restore"]
