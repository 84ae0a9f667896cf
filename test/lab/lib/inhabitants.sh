# shellcheck shell=bash
# The programs that run in an inhabited cluster: DNS, kube-proxy, volumes, an operator, a reconciler, and an application.

# build_inhabitants builds or installs the programs of other projects.
build_inhabitants() {
	once "$addons_bin" build_module "$here/addons" '' ./coredns tool
	once "$helm_bin" from_conda_forge "kubernetes-helm==$helm_version" helm
	once "$proxy_bin" build_kubernetes k8s.io/kubernetes/cmd/kube-proxy
}

# make_inhabitants writes their images. Our own programs have no version, so each cluster gets new images.
make_inhabitants() {
	local out=$lab/images references file iptables=()
	mkdir -p "$out"
	build_own ./tenant
	references=$(kubeadm_images)
	for file in /usr/sbin/iptables{,-save,-restore}; do iptables+=("/bin/${file##*/}=$file"); done
	for file in $(ldd /usr/sbin/iptables /usr/lib/*/xtables/*.so | grep -oE '\s/\S+' | sort -u) /usr/lib/*/xtables/*.so; do
		iptables+=("$file=$file")
	done
	"$images/image" "$out/kube-proxy-$kubernetes.tar" "$(name_of kube-proxy)" - "${shell[@]}" "${iptables[@]}" \
		"/usr/local/bin/kube-proxy=$proxy_bin/kube-proxy"
	"$images/image" "$out/coredns-$kubernetes.tar" "$(name_of coredns)" /coredns "/coredns=$addons_bin/coredns"
	"$images/image" "$out/provisioner.tar" lab.test/provisioner:1 /provisioner "/provisioner=$addons_bin/local-path-provisioner"
	"$images/image" "$out/tenant.tar" lab.test/tenant:1 /tenant "/tenant=$lab/bin/tenant"
	"$images/image" "$out/shell.tar" lab.test/shell:1 - "${shell[@]}" /bin/mkdir=/bin/busybox
	"$images/image" "$out/kubectl.tar" lab.test/kubectl:1 - "${shell[@]}" "/bin/kubectl=$kubernetes_bin/kubectl"
}

# move_in installs the inhabitants in a cluster that is ready.
move_in() {
	say "installing the inhabitants"
	cp -r "$here/inhabitants/applied" "$lab/applied"
	render reconciler.yaml "DIRECTORY=$lab/applied" >"$lab/reconciler.yaml"
	quietly "$lab/inhabitants.log" kubectl apply -f "$lab/reconciler.yaml" || die "the reconciler is not accepted: $lab/inhabitants.log"
	until_true 300 kubectl get notices || die "the reconciler does not apply $lab/applied"
	quietly "$lab/inhabitants.log" helm install records "$here/inhabitants/chart" --namespace records --create-namespace --wait --timeout 8m ||
		die "Helm has not installed the application: $lab/inhabitants.log"
	# The kubelets create the mirror pods again, and now admission changes them.
	quietly "$lab/inhabitants.log" kubectl -n kube-system delete pods -l tier=control-plane --force || die "the mirror pods stay: $lab/inhabitants.log"
	until_true 300 all_admitted || die "the control plane has no mirror pods, or a Deployment is not available"
}

all_admitted() {
	local manifests=("$nodes"/cp*/etc-kubernetes/manifests/*.yaml)
	(($(kubectl -n kube-system get pods -l tier=control-plane,site=lab --no-headers | grep -c 1/1) == ${#manifests[@]})) &&
		kubectl wait deployments --all --all-namespaces --for condition=Available --timeout 0
}

helm() {
	((inhabited)) || die "Helm needs an inhabited cluster: test/lab/lab up --inhabited"
	settle_versions
	KUBECONFIG=$lab/admin.conf HELM_CACHE_HOME=$lab/helm HELM_CONFIG_HOME=$lab/helm HELM_DATA_HOME=$lab/helm "$helm_bin/helm" "$@"
}
