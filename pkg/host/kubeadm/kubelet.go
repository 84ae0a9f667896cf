package kubeadm

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/host/service"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
)

// Kubelet has the settings of the kubelet that matter to etcd and its pods.
type Kubelet struct {
	StaticPodPath   string // a path of the node
	RuntimeEndpoint string // of CRI, such as unix:///run/containerd/containerd.sock; "" if it is not set
	Healthz         string // host and port of the health endpoint; "" if it is disabled
}

// Kubelet reads the kubelet's configuration as the kubelet does: the file that its flag --config names, then
// the drop-in files in --config-dir. Flags override both.
func (n Node) Kubelet() (Kubelet, error) {
	r := n.Read().read
	return r.kubelet, r.kubeletErr
}

// kubeletConfig reads the kubelet's flags and files. After an error, the result is incomplete.
func (n Node) kubeletConfig() *kubeletConfig {
	c, err := n.kubeletFlags()
	if err != nil {
		c.unread = fmt.Errorf("flags of the kubelet: %w", err)
		return c
	}
	c.unread = c.readFiles(n)
	return c
}

// readFiles reads the configuration file and the drop-ins that the flags name.
func (c *kubeletConfig) readFiles(n Node) error {
	var files []string
	if file := c.path("config"); file != "" {
		c.main = n.Path(file)
		files = append(files, c.main)
		c.sources = append(c.sources, file)
	}
	if dir := c.path("config-dir"); dir != "" {
		dropIns, err := dropIns(n.Path(dir))
		if err != nil {
			return fmt.Errorf("configuration of the kubelet: %w", err)
		}
		files = append(files, dropIns...)
		for _, file := range dropIns {
			c.sources = append(c.sources, path.Join(dir, strings.TrimPrefix(file, n.Path(dir))))
		}
	}

	for _, name := range files {
		text, err := n.ReadFile(name)
		if err != nil {
			return fmt.Errorf("configuration of the kubelet: %w", err)
		}
		doc, err := staticpod.ParseDocument(text)
		if err != nil {
			return fmt.Errorf("%w of the kubelet: %s: %w", ErrConfig, name, err)
		}
		c.files = append(c.files, configFile{name, doc.Root()})
	}
	return nil
}

// settings returns the result of Node.Kubelet.
func (c *kubeletConfig) settings() (Kubelet, error) {
	if c.unread != nil {
		return Kubelet{}, c.unread
	}

	k := Kubelet{
		StaticPodPath:   c.text("staticPodPath", "pod-manifest-path"),
		RuntimeEndpoint: c.text("containerRuntimeEndpoint", "container-runtime-endpoint"),
		Healthz:         c.healthz(),
	}

	if k.StaticPodPath != "" && !path.IsAbs(k.StaticPodPath) {
		dir := c.directory
		if _, from := c.field("staticPodPath"); from == c.main && c.flags["pod-manifest-path"] == "" {
			dir = path.Dir(c.path("config"))
		}
		k.StaticPodPath = path.Join("/", dir, k.StaticPodPath)
	}
	return k, c.err
}

// places returns the kubelet's part of the node's setup.
func (c *kubeletConfig) places() nodesetup.Kubelet {
	k := nodesetup.Default().Kubelet
	k.Node = strings.ToLower(strings.TrimSpace(c.flags["hostname-override"]))
	k.Config = cmp.Or(c.path("config"), k.Config)
	k.Kubeconfig = cmp.Or(c.path("kubeconfig"), k.Kubeconfig)
	k.RootDir = cmp.Or(c.path("root-dir"), k.RootDir)
	k.CertDir = cmp.Or(c.path("cert-dir"), k.CertDir) // it does not follow --root-dir
	k.Files = c.sources
	k.RuntimeEndpoint = cmp.Or(c.text("containerRuntimeEndpoint", "container-runtime-endpoint"), k.RuntimeEndpoint)
	k.ImageEndpoint = cmp.Or(c.text("imageServiceEndpoint", "image-service-endpoint"), k.RuntimeEndpoint)
	return k
}

// clientCA returns the file with the CA certificate for the kubelet's clients, or "".
func (c *kubeletConfig) clientCA() string {
	value, _ := c.field("authentication")
	file, _ := value.Get("x509", "clientCAFile").Text()
	return cmp.Or(c.path("client-ca-file"), file)
}

// path returns the absolute path in a flag, or "" if the flag is not set.
func (c *kubeletConfig) path(flag string) string {
	value := c.flags[flag]
	switch {
	case value == "":
		return ""
	case path.IsAbs(value):
		return path.Clean(value)
	}
	return path.Join("/", c.directory, value)
}

// kubeletFlags returns the flags in the kubelet's unit. If no unit shows them, it reads the variables of the unit in
// kubeadm's packages, and adds the flags of the running kubelet.
func (n Node) kubeletFlags() (*kubeletConfig, error) {
	units := service.MostUsed(service.FindUnits(context.Background(), n, "kubelet"))
	if len(units) > 0 && units[0].Err == nil {
		return flagsOfUnit(units[0]), nil
	}

	c := &kubeletConfig{flags: map[string]string{"config": nodesetup.DefaultKubeletConfig}, sources: nodesetup.KubeletVariables()}
	for _, name := range c.sources {
		text, err := n.ReadFile(n.Path(name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return c, err
		}
		for _, match := range variable.FindAllSubmatch(text, -1) {
			c.addFlags(strings.Fields(strings.Trim(string(match[1]), `"'`)))
		}
	}

	if args := n.runningKubelet(); len(args) > 0 {
		c.program = args[0]
		c.addFlags(args[1:])
		return c, nil
	}

	if len(units) > 0 {
		return c, units[0].Err
	}
	return c, nil
}

// flagsOfUnit returns the flags with which a unit starts the kubelet.
func flagsOfUnit(u service.Unit) *kubeletConfig {
	kubelet := u.Pod.Pod.Containers[0]
	c := &kubeletConfig{flags: map[string]string{}, directory: kubelet.WorkingDir, program: u.Program, sources: u.Files}

	var words []string
	for _, word := range kubelet.Command[1:] {
		words = append(words, strings.ReplaceAll(word, "$$", "$")) // as a pod would have it
	}
	c.addFlags(words)
	return c
}

// runningKubelet returns the command line of the node's kubelet, or nil if none is found.
func (n Node) runningKubelet() []string {
	if n.Path("/") != "/" { // the node is another machine
		return nil
	}
	kubelet, _ := service.FindDaemon("/proc", "kubelet")
	return kubelet.Args
}

// variable matches the variables with flags in kubeadm's unit of the kubelet.
var variable = regexp.MustCompile(`(?m)^\s*KUBELET_(?:KUBEADM|EXTRA)_ARGS=(.*?)\s*$`)

// addFlags adds the flags of a command line. The last one counts.
func (c *kubeletConfig) addFlags(words []string) {
	for i, word := range words {
		name, is := strings.CutPrefix(word, "--")
		if !is {
			continue
		}
		name, value, whole := strings.Cut(name, "=")
		if !whole && i+1 < len(words) {
			value = words[i+1]
		}
		c.flags[strings.ReplaceAll(name, "_", "-")] = value // the kubelet accepts both
	}
}

// dropIns returns the drop-in files below a directory, in the order in which the kubelet merges them.
func dropIns(dir string) (files []string, err error) {
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && filepath.Ext(path) == ".conf" {
			files = append(files, path)
		}
		return err
	})
	return files, err
}

// kubeletConfig is the configuration of a kubelet, from all its sources.
type kubeletConfig struct {
	flags     map[string]string
	directory string       // in which the kubelet starts
	program   string       // path of the kubelet; "" if it is not known
	sources   []string     // paths on the node of all files with flags and settings
	main      string       // name of the file in --config
	files     []configFile // later files override earlier ones
	unread    error        // why some flags or files are missing
	err       error        // the first value of a wrong type, with which the kubelet does not start
}

// configFile is a configuration file of the kubelet, or a drop-in.
type configFile struct {
	name string
	root staticpod.Value
}

// field returns the value of a field, and the file that sets it.
func (c *kubeletConfig) field(name string) (value staticpod.Value, file string) {
	for _, f := range slices.Backward(c.files) {
		if value := f.root.Get(name); value.Exists() {
			return value, f.name
		}
	}
	return staticpod.Value{}, ""
}

// text returns a setting from a flag, or else from a field in the files.
func (c *kubeletConfig) text(field, flag string) string {
	if value, given := c.flags[flag]; given {
		return value
	}
	value, file := c.field(field)
	text, ok := value.Text()
	if !ok && !value.IsNull() {
		c.fail("%s: %s is not a string", file, field)
	}
	return text
}

// fail records the first error.
func (c *kubeletConfig) fail(format string, args ...any) {
	if c.err == nil {
		c.err = fmt.Errorf("%w of the kubelet: "+format, append([]any{ErrConfig}, args...)...)
	}
}

// healthz returns the address of the health port, "" if port 0 disables it.
func (c *kubeletConfig) healthz() string {
	host := cmp.Or(c.text("healthzBindAddress", "healthz-bind-address"), "127.0.0.1")
	port := int64(10248)
	if text, given := c.flags["healthz-port"]; given {
		n, err := strconv.ParseInt(text, 0, 32)
		if err != nil {
			c.fail("--healthz-port=%s is not a number", text)
		}
		port = n
	} else if value, file := c.field("healthzPort"); !value.IsNull() {
		n, ok := value.Int()
		if !ok {
			c.fail("%s: healthzPort is not a number", file)
		}
		port = n
	}
	if port <= 0 {
		return ""
	}

	if ip, err := netip.ParseAddr(host); err == nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	} else if err == nil && ip.Is6() {
		host = "[" + host + "]"
	}
	return host + ":" + strconv.FormatInt(port, 10)
}
