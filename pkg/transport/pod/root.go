package pod

// hostRoot is the root directory of the node, for a pod in the node's process namespace.
const hostRoot = "/proc/1/root"

// Root returns the directory in which commands find all files of the node, including those that the pod has not mounted.
// It needs Options.HostPID.
func (n *Node) Root() string { return hostRoot }
