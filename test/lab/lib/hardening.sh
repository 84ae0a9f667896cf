# shellcheck shell=bash
# The hosts of an inhabited cluster, as a company sets them up.

# proxy_variables [EXCEPTIONS] prints the variables for a proxy that reaches nothing. The default exceptions are complete.
proxy_variables() {
	local all="$gateway/$prefix,$pods,$services,.svc,.cluster.local"
	echo "HTTPS_PROXY=http://$gateway:3128 NO_PROXY=localhost,127.0.0.1,${1:-$all}"
}

# harden_disks NODE changes the disks of a new node. Services and the console know all exceptions of the proxy. A login through
# ssh only knows the load balancer, which is enough for kubectl.
harden_disks() {
	local etc=$nodes/$1/etc
	sed -i "/^SetEnv/s|\$| $(proxy_variables "$gateway")|" "$etc/ssh/sshd_config"
	proxy_variables >"$etc/lab-proxy"
	mkdir -p "$etc/systemd/system.conf.d"
	printf '[Manager]\nDefaultEnvironment=%s\n' "$(proxy_variables)" >"$etc/systemd/system.conf.d/proxy.conf"
}

# harden_api_server NODE writes the files that kubeadm-hardened.yaml names.
harden_api_server() {
	local dir=$nodes/$1/etc-kubernetes/hardening
	[[ -f $lab/encryption.yaml ]] || render encryption.yaml "KEY=$(head -c 32 /dev/urandom | base64)" >"$lab/encryption.yaml"
	install -D -m 600 -t "$dir" "$lab/encryption.yaml" "$here/config/audit.yaml"
}

# set_owners NODE gives files to the users etcd and kube, as kubespray does.
set_owners() {
	# shellcheck disable=SC2016 # the node's shell expands it
	node_exec "$1" sh -ec '
		for user in etcd kube; do id $user >/dev/null 2>&1 || useradd --system --user-group --no-create-home $user; done
		for dir in /etc/kubernetes /etc/kubernetes/manifests; do [ ! -d $dir ] || chown kube $dir; done
		for dir in /etc/kubernetes/pki/etcd /etc/ssl/etcd/ssl; do [ ! -d $dir ] || { chown -R etcd:root $dir; chmod -R 700 $dir; }; done
		install -d -o etcd -g etcd -m 700 "$1"' sh "$etcd_data_dir"
}
