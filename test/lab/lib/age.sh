# shellcheck shell=bash
# The age of a cluster's etcd.

# age_etcd gives each running member a compacted history, free pages, and a log without its first segment.
age_etcd() {
	say "aging etcd"
	build_own ./age
	local node root db files=("$pki"/etcd/{ca.crt,healthcheck-client.crt,healthcheck-client.key})
	! in_units || files=("$etcd_ssl"/{ca,node-cp1,node-cp1-key}.pem)
	for node in $(etcd_nodes); do
		root=/proc/$(init_of "$node")/root # the files as the node has mounted them
		db=$(find "$root$etcd_data_dir"* -path '*/member/snap/db' -printf '%T@ %p\n' | sort -n | tail -n 1) # a restore changes the path
		db=${db#* }
		quietly "$lab/age-$node.log" "$lab/bin/age" "$(url_of "$node" 2379)" "${db%/member/snap/db}" "${files[@]/#/$root}" ||
			die "etcd on $node has not aged: $lab/age-$node.log"
	done
	until_true 180 all_ready || die "the cluster is not ready after its etcd has aged"
}
