package nodesetup

import "strings"

// RuntimeUnit returns the usual name of the systemd unit of the runtime at an endpoint.
func RuntimeUnit(endpoint string) string {
	for _, name := range []string{"crio", "cri-docker"} {
		if strings.Contains(endpoint, name) {
			return name
		}
	}
	return "containerd"
}

// RuntimeUnits returns the services that the runtime at an endpoint needs, in the order of their start. The last one has the
// endpoint. exists reports whether the node has a service.
func RuntimeUnits(endpoint string, exists func(service string) bool) (services []string) {
	own := RuntimeUnit(endpoint) + ".service"
	if own != "cri-docker.service" {
		return []string{own}
	}

	if ofKubespray := "cri-dockerd.service"; exists(ofKubespray) {
		own = ofKubespray
	}
	if docker := "docker.service"; exists(docker) {
		services = append(services, docker)
	}
	return append(services, own)
}
