# shellcheck shell=bash
# The services that the machine offers to the nodes: a load balancer and a registry. Each can fail while the nodes run.

# service_of balancer|registry start|stop
service_of() {
	[[ -f $disk ]] || die "no cluster: test/lab/lab up"
	case ${2:-} in
	start) "run_$1" ;;
	stop) stop_service "$1" ;;
	*) die "$1 start or stop" ;;
	esac
}

# balance puts all API servers behind one address, as kubeadm wants for more than one.
balance() {
	local node
	{
		render haproxy.cfg "ADDRESS=$gateway"
		for node in $(control_plane); do echo "  server $node $(address_of "$node"):6443"; done
	} >"$lab/haproxy.cfg"
	run_balancer
}

run_balancer() { run_service balancer 6443 haproxy -db -f "$lab/haproxy.cfg"; }

# run_registry serves the images of the inhabitants, and those of all versions of Kubernetes that are built.
run_registry() {
	settle_versions
	[[ -x $lab/bin/registry ]] || build_own ./registry
	run_service registry 5000 "$lab/bin/registry" "$(in_url "$gateway"):5000" "$lab/images" "$images" "$cache"/images-*/
}

# run_service NAME PORT COMMAND... starts a command unless it runs, and waits for its port. The process holds a lock on the
# file with its ID, so an ID from before a reboot is never used.
run_service() {
	local name=$1 port=$2
	shift 2
	make_bridge
	# shellcheck disable=SC2016 # the new shell expands it
	! service_ended "$name" || setsid --fork flock --no-fork "$lab/$name.pid" sh -c 'echo $$ >"$0"; exec "$@"' "$lab/$name.pid" "$@" \
		>>"$lab/$name.log" 2>&1 </dev/null
	until_true 30 bash -c ": </dev/tcp/$gateway/$port" || die "the $name does not start: $lab/$name.log"
}

service_ended() { flock --nonblock "$lab/$1.pid" true; }

stop_service() {
	service_ended "$1" || kill -KILL "$(<"$lab/$1.pid")"
	until_true 20 service_ended "$1" || die "the $1 does not end"
}
