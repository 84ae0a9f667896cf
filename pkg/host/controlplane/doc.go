// Package controlplane stops and starts the static pods of a control-plane node.
//
// To stop a static pod, its manifest is moved out of the kubelet's manifest directory (the pod is
// disabled). To start it, the manifest is moved back (the pod is enabled). A kubelet with problems ignores
// both, so this package relies on the state that the container runtime reports. The code depends on the
// following behavior, which was found in the source of kubelet 1.37 and observed on real nodes:
//
//   - A kubelet that has not reached an API server since it started does not stop a pod whose manifest is
//     removed (kubelet.go, deletePod). It also never accepts a changed manifest for a pod of the same name
//     (pod_workers.go, allowStaticPodStart). So containers are stopped through the runtime. If the kubelet
//     still tracks a pod then, it is restarted while the manifests are disabled and the containers are
//     removed: at any other time, it would start the old pods again.
//   - If the previous pod of the same name is not finished, a new one waits 10 to 15 s. The previous pod is
//     finished soon after its directory below /var/lib/kubelet/pods is removed.
//   - The sandbox of a new pod exists within a second, on a busy node within five. The pod's directory
//     exists before that. If the manifest is disabled in between, the pod is still started and then
//     stopped, which takes half a minute for an API server.
//   - The kubelet computes the back-off of a failed container from the containers that still exist. So old
//     sandboxes are removed.
//   - An API server without etcd responds slowly, and the kubelet waits for it. So etcd is stopped last.
//
// kubelet.go finds the kubelet of this node, checks its health, and restarts it.
// It uses /proc and the kubelet's health port, so it works without an API server.
package controlplane
