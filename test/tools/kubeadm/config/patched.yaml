apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 198.51.100.11}
nodeRegistration: {name: cp1, criSocket: "unix:///run/containerd/containerd.sock"}
patches: {directory: @PATCHES@}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: @KUBERNETES@
