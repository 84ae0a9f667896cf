package nodesetup

// Commands for the kubelet.
const (
	StartKubelet = "systemctl start kubelet"
	StopKubelet  = "systemctl stop kubelet"
)
