# shellcheck shell=bash
# Programs and images, built once a version.

shell=(/bin/{sh,cat,chmod,cp,ls,mv,rm,sleep}=/bin/busybox) # files of an image

build() {
	mkdir -p "$lab" "$cache"
	command -v go >/dev/null || die "needs Go on PATH"
	settle_versions
	install_packages
	[[ -d $etcd_bin ]] || build_etcd "$etcd_minor" >/dev/null
	once "$containerd_bin" build_module "$here/containerd" '' -tags=grpcnotrace,no_btrfs,no_zfs,no_devmapper,no_aufs tool
	once "$crictl_bin" build_module "$here/crictl" '' tool
	once "$kubernetes_bin" build_kubernetes k8s.io/kubernetes/cmd/kube{adm,ctl,let,-apiserver,-controller-manager,-scheduler}
	once "$images" make_images
	((!inhabited)) || [[ ${kubernetes#v} < 1.36 ]] || build_inhabitants
	[[ $installer != minikube ]] || once "$minikube_bin" from_conda_forge "minikube==$minikube_version" minikube
}

# once OUT FUNCTION ARG... has a function fill the folder $part, unless OUT exists. The folder then becomes OUT, so OUT is
# complete even if a build was killed. Each folder has its own lock, so a lab only waits for what it needs itself.
once() {
	local out=$1 part=$1.part lock
	shift
	[[ ! -d $out ]] || return 0
	exec {lock}>"$out.lock"
	flock "$lock"
	if [[ ! -d $out ]]; then
		say "building ${out##*/}"
		rm -rf "$part"
		mkdir "$part"
		"$@"
		mv -T "$part" "$out"
	fi
	exec {lock}>&-
}

# go_in FOLDER ARGS... runs go with the flags of the Makefile, so that nothing is compiled twice.
go_in() { env -C "$1" CGO_ENABLED=0 GOFLAGS="$(<"$here/../goflags")" GOWORK=off GOGC=400 go "${@:2}"; }

# build_module FOLDER LDFLAGS ARGS... builds into $part.
build_module() {
	local folder=$1 ldflags=$2
	shift 2
	quietly "$part/build.log" go_in "$folder" build -ldflags "-s -w $ldflags" -o "$part/" "$@" ||
		die "building ${out##*/} failed: $part/build.log"
	rm "$part/build.log"
}

# build_kubernetes PACKAGE... builds into $part, in a copy of $kubernetes_module that has the wanted patch version.
build_kubernetes() {
	local pinned module=$part/module version=k8s.io/component-base/version minor=${kubernetes#v1.}
	pinned=$(pinned k8s.io/kubernetes "$kubernetes_module")
	cp -r "$kubernetes_module" "$module"
	sed -i "s/\.${pinned#v1.}\b/.${kubernetes#v1.}/" "$module/go.mod"
	build_module "$module" "-X $version.gitVersion=$kubernetes -X $version.gitMajor=1 -X $version.gitMinor=${minor%%.*} -X $version.gitTreeState=clean" \
		-mod=mod "$@"
	rm -r "$module"
}

# build_own PACKAGE builds a program of this repository into $lab/bin.
build_own() {
	go_in "$here" build -ldflags '-s -w' -o "$lab/bin/" "$1" || die "building $1 failed"
}

# build_etcd MINOR prints the folder of etcd, etcdctl and etcdutl.
build_etcd() {
	[[ -d $here/../support/servers/v$1 ]] || die "no etcd $1: it is one of 3.5, 3.6, 3.7"
	local line
	line=$(go_in "$here" run ../support/servers "$1") || die "building etcd $1 failed"
	echo "${line#*: }"
}

make_images() {
	local references name
	go_in "$here" build -o "$part/" ./image ./pause || die "building the image maker failed"
	references=$(kubeadm_images)
	# The tests start these programs hundreds of times. With a larger heap, they collect less garbage while they start.
	for name in kube-apiserver kube-controller-manager kube-scheduler; do
		"$part/image" -env GOGC=300 "$part/$name.tar" "$(name_of "$name")" - "/usr/local/bin/$name=$kubernetes_bin/$name"
	done
	"$part/image" "$part/pause.tar" "$(name_of pause)" /pause "/pause=$part/pause"
	name_of pause >"$part/pause-reference"
	# Its tag tells the version, as it does everywhere.
	local etcd_image etcd_files=()
	etcd_image=$(name_of etcd)
	for name in etcd etcdctl etcdutl; do etcd_files+=("/usr/local/bin/$name=$etcd_bin/$name"); done
	"$part/image" "$part/etcd.tar" "${etcd_image%:*}:$(etcd_tag)" - "${etcd_files[@]}"
	# The published image of kube-proxy is on every node and has a shell. Without inhabitants, it has nothing else.
	"$part/image" "$part/kube-proxy.tar" "$(name_of kube-proxy)" - "${shell[@]}"
}

kubeadm_images() { "$kubernetes_bin/kubeadm" config images list --kubernetes-version "$kubernetes" 2>/dev/null; }

# name_of COMPONENT is its image, of those in $references.
name_of() { grep "/$1:" <<<"$references"; }

etcd_tag() { echo "${etcd#v}-0"; }
