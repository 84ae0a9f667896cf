# shellcheck shell=bash
# The age of an inhabited cluster's etcd.

# age_etcd gives each running member a compacted history, free pages, and a log without its first segment.
age_etcd() {
	say "aging etcd"
	local node root files=("$pki"/etcd/{ca.crt,healthcheck-client.crt,healthcheck-client.key})
	! in_units || files=("$etcd_ssl"/{ca,node-cp1,node-cp1-key}.pem)
	for node in $(etcd_nodes); do
		root=/proc/$(init_of "$node")/root # the files as the node has mounted them
		quietly "$lab/age-$node.log" "$lab/bin/age" "$(url_of "$node" 2379)" "$root$etcd_data_dir" "${files[@]/#/$root}" ||
			die "etcd on $node has not aged: $lab/age-$node.log"
	done
	until_true 180 all_ready || die "the cluster is not ready after its etcd has aged"
}
