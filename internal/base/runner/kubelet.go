package runner

// Commands for the kubelet.
const (
	StartKubelet = "systemctl start kubelet"
	StopKubelet  = "systemctl stop kubelet"
	// StopStaticEtcd stops a member until its kubelet is started.
	StopStaticEtcd = StopKubelet + "; crictl stop $(crictl ps -q --name etcd)"
)
