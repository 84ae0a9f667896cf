# shellcheck shell=bash disable=SC2034
# The variables and functions for the scripts of the table. A function that is a condition joins its commands with &&, because
# "bash -e" does not apply inside "await" and "not".

notes=/var/log/row # for the files of one row; they survive a reboot, and are not part of the node's state
manifests=/etc/kubernetes/manifests
pki=/etc/kubernetes/pki
etcd_unit=/etc/systemd/system/etcd.service

not() { ! "$@"; }

await() {
	local end=$((SECONDS + 75))
	until "$@"; do
		((SECONDS < end)) || return 1
		sleep 0.2
	done
}

remember() { cat >"$notes/$1"; }
recall() { cat "$notes/$1"; }

# save FILE... copies files for is_unchanged and restore.
save() { (cd / && cp -a --parents "$@" "$notes"); }
is_unchanged() { cmp -s "$notes$1" "$1"; }

restore() {
	local file
	for file; do is_unchanged "$file" || edit "$file" '' "$notes$file"; done
}

# edit FILE SED-SCRIPT [SOURCE] replaces a file in one step. The kubelet would run the temporary file of "sed -i", which is not hidden.
edit() {
	local source=${3:-$1} part=${1%/*}/.part
	cp -a "$source" "$part"
	sed "$2" "$source" >"$part"
	mv "$part" "$1"
}

address() { ip -4 -o address show dev eth0 | sed 's|.* inet \([0-9.]*\)/.*|\1|'; }

# Processes

# remember_process NAME [PID] notes the ID of a process, and its start, because another process may have the ID after a reboot.
remember_process() {
	local pid=${2:-$(pgrep -x "$1")}
	remember "$1" <<<"$pid"
	start_of "$pid" >"$notes/$1.start"
}

start_of() { cut -d ' ' -f 22 "/proc/$1/stat"; }
has_ended() { [[ $(start_of "$(recall "$1")") != "$(recall "$1.start")" ]]; }
is_masked() { [[ $(readlink "/etc/systemd/system/$1") == /dev/null ]]; }

# etcd

is_kubeadm() { [[ -e /var/lib/kubelet/kubeadm-flags.env ]]; }

etcdctl() {
	local flags=(--dial-timeout 2s --command-timeout 2s) endpoint=http://127.0.0.11:2379
	if is_kubeadm; then
		endpoint=https://127.0.0.1:2379
		flags+=(--cacert "$pki/etcd/ca.crt" --cert "$pki/etcd/healthcheck-client.crt" --key "$pki/etcd/healthcheck-client.key")
	fi
	[[ $1 == --endpoints ]] || flags+=(--endpoints "$endpoint")
	command etcdctl "${flags[@]}" "$@"
}

# events HOST ARG... is etcdctl for a member of the etcd for events.
events() { etcdctl --endpoints "http://127.0.0.1${1#cp}:2383" "${@:2}"; }

# serves succeeds if etcd has the key that was written when the node was new.
serves() { pgrep -x etcd && [[ $(etcdctl get --print-value-only /kept) == value ]]; }

set_peer_url() { etcdctl member update "$(etcdctl member list | cut -d , -f 1)" --peer-urls "$1"; }

# raise_alarm ALARM MEMBER-ID uses etcd's JSON gateway, because etcdctl cannot do that.
raise_alarm() {
	curl -fsS "http://$(address):2379/v3/maintenance/alarm" -d "{\"action\": \"ACTIVATE\", \"alarm\": \"$1\", \"memberID\": \"$(printf %u "0x$2")\"}"
}

# Kubernetes

kubectl() {
	command kubectl --kubeconfig /etc/kubernetes/super-admin.conf --server https://127.0.0.1:6443 --tls-server-name kubernetes \
		--cache-dir /var/log/kubectl --request-timeout 10s "$@"
}

kubelet_answers() { curl -fsS -m 2 http://127.0.0.1:10248/healthz; }

# kubelet_has_listed succeeds once the kubelet has its pods from the API server. Until then it stops no pod whose manifest has changed.
kubelet_has_listed() {
	curl -fsSk -m 2 --cert "$pki/apiserver-kubelet-client.crt" --key "$pki/apiserver-kubelet-client.key" https://127.0.0.1:10250/pods |
		grep -c '"name":"kube-proxy-'
}

kube_proxy() { pgrep -fx 'sleep 2147483647'; }
has_pod() { [[ $(crictl pods -q --state ready --name "$1") ]]; }
has_ready_mirror() { kubectl -n kube-system wait --timeout 10s --for condition=Ready "pod/$1-cp1"; }
image_of() { sed -n 's/^ *image: //p' "$manifests/$1.yaml"; }

stop_containers() {
	local IFS='|'
	crictl ps -q --name "^($*)\$" | xargs -r crictl stop -t 0
}

# halt CONTAINER... stops the kubelet and these containers.
halt() {
	systemctl stop kubelet
	stop_containers "$@"
}

# break_api_server SED-SCRIPT edits its manifest. The old API server stores no news about its pod.
break_api_server() {
	save "$manifests/kube-apiserver.yaml"
	remember_process kube-apiserver
	kill -STOP "$(recall kube-apiserver)"
	edit "$manifests/kube-apiserver.yaml" "$1"
	kill -KILL "$(recall kube-apiserver)"
	await has_ended kube-apiserver
}

kubeadm_config() { kubectl -n kube-system get configmap kubeadm-config -o 'jsonpath={.data.ClusterConfiguration}'; }
save_kubeadm_config() { kubeadm_config | remember kubeadm-config; }
restore_kubeadm_config() { recall kubeadm-config | write_kubeadm_config; }

edit_kubeadm_config() {
	kubeadm_config | remember unedited
	recall unedited | sed "$1" | remember edited
	not cmp -s "$notes/unedited" "$notes/edited"
	recall edited | write_kubeadm_config
}

write_kubeadm_config() {
	kubectl -n kube-system create configmap kubeadm-config --from-file ClusterConfiguration=/dev/stdin --dry-run=client -o yaml | kubectl replace -f -
}

# Certificates. CA and PAIR are paths without .crt and .key.

# expire CA turns a certificate into one that has expired. openssl only signs requests, and any key can make one.
expire() {
	remember valid.crt
	openssl x509 -in "$notes/valid.crt" -noout -pubkey | remember valid.pub
	openssl x509 -in "$notes/valid.crt" -x509toreq -key "$1.key" -copy_extensions copy |
		openssl x509 -req -force_pubkey "$notes/valid.pub" -copy_extensions copy -CA "$1.crt" -CAkey "$1.key" -days -1
}

client_of() { sed -n 's/.*client-certificate-data: //p' "$1" | base64 -d; }

# is_pair PAIR CA FLAG... succeeds if a certificate is valid, and belongs to its key.
is_pair() {
	openssl verify -CAfile "$2.crt" "${@:3}" "$1.crt" &&
		[[ $(openssl x509 -in "$1.crt" -noout -pubkey) == "$(openssl pkey -in "$1.key" -pubout)" ]]
}

# healthy succeeds if all programs of the node work. The controller manager only lists its controllers after it has reached the
# API server, and may exit until then.
healthy() {
	if is_kubeadm; then
		kubelet_answers && curl -fsSk -m 2 https://127.0.0.1:6443/readyz && curl -fsSk -m 2 https://127.0.0.1:10259/healthz &&
			curl -fsSk -m 2 'https://127.0.0.1:10257/healthz?verbose' | grep namespace && kube_proxy && crictl version &&
			kubelet_has_listed || return
	fi
	serves && [[ -z $(etcdctl alarm list) ]]
}
