package node

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// wrongProbe describes a probe of a program that asks a port at which the program does not listen. It returns "" if none is known.
func wrongProbe(m *staticpod.Manifest, program string) string {
	flag, ports := probedPorts(m, program)
	doc, err := staticpod.ParseDocument(m.Bytes())
	if err != nil || len(ports) == 0 {
		return ""
	}

	for _, c := range doc.Root().Get("spec", "containers").Items() {
		if name, _ := c.Get("name").Text(); name != m.ContainerName(program) {
			continue
		}
		for _, probe := range []string{"startupProbe", "livenessProbe"} {
			port := portNumber(c, c.Get(probe, "httpGet", "port"))
			if port != "" && !slices.Contains(ports, port) {
				return fmt.Sprintf("its %s asks port %s, but its --%s has port %s", probe, port, flag, ports[0])
			}
		}
	}
	return ""
}

// probedPorts returns the ports at which a program answers probes, and the flag with the first. It returns none if they are not known.
func probedPorts(m *staticpod.Manifest, program string) (flag string, ports []string) {
	if program != nodesetup.EtcdComponent {
		port, _ := m.FlagValue(program, "secure-port") // "" if it is not known
		return "secure-port", strings.Fields(port)
	}

	e := EtcdOf(staticpod.File{Manifest: m})
	metrics, err := e.Flags.Get("listen-metrics-urls")
	switch {
	case err != nil, !e.flagsKnown():
		return "", nil
	case metrics.Value == "":
		return "listen-client-urls", portsOf(e.ListenClientURLs)
	}
	return "listen-metrics-urls", portsOf(append(strings.Split(metrics.Value, ","), e.ListenClientURLs...))
}

// portNumber returns the number of a port, which may be the name of one of the container's ports. It returns "" if there is none.
func portNumber(container, port staticpod.Value) string {
	if wanted, isName := port.Text(); isName {
		for _, named := range container.Get("ports").Items() {
			if name, _ := named.Get("name").Text(); name == wanted {
				port = named.Get("containerPort")
			}
		}
	}
	if number, known := port.Int(); known {
		return strconv.FormatInt(number, 10)
	}
	return ""
}
