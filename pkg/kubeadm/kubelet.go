package kubeadm

import (
	"cmp"
	"context"
	"encoding/base64"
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

	"github.com/etcd-restore/etcd-restore/internal/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/internal/host/unitfile"
	"github.com/etcd-restore/etcd-restore/pkg/internal/kube/yamledit"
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
	c, err := n.kubeletFlags()
	if err != nil {
		return Kubelet{}, fmt.Errorf("flags of the kubelet: %w", err)
	}
	var main string
	var files []string
	if file := c.flags["config"]; file != "" {
		main = n.Path(path.Join(c.directory, file))
		files = append(files, main)
	}
	if dir := c.flags["config-dir"]; dir != "" {
		dropIns, err := dropIns(n.Path(path.Join(c.directory, dir)))
		if err != nil {
			return Kubelet{}, fmt.Errorf("configuration of the kubelet: %w", err)
		}
		files = append(files, dropIns...)
	}
	for _, name := range files {
		text, err := n.ReadFile(name)
		if err != nil {
			return Kubelet{}, fmt.Errorf("configuration of the kubelet: %w", err)
		}
		doc, err := yamledit.Parse(text)
		if err != nil {
			return Kubelet{}, fmt.Errorf("%w of the kubelet: %s: %w", ErrConfig, name, err)
		}
		c.files = append(c.files, configFile{name, doc.Root()})
	}
	k := Kubelet{
		StaticPodPath:   c.text("staticPodPath", "pod-manifest-path"),
		RuntimeEndpoint: c.text("containerRuntimeEndpoint", "container-runtime-endpoint"),
		Healthz:         c.healthz(),
	}
	if k.StaticPodPath != "" && !path.IsAbs(k.StaticPodPath) {
		dir := c.directory
		if _, from := c.field("staticPodPath"); from == main && c.flags["pod-manifest-path"] == "" {
			dir = path.Join(dir, path.Dir(c.flags["config"]))
		}
		k.StaticPodPath = path.Join("/", dir, k.StaticPodPath)
	}
	return k, c.err
}

// kubeletFlags returns the flags in the kubelet's unit. If there is no unit, or a container cannot see it, the
// flags are those of the unit in kubeadm's packages.
func (n Node) kubeletFlags() (kubeletConfig, error) {
	c := kubeletConfig{flags: map[string]string{"config": "/var/lib/kubelet/config.yaml"}}
	for _, name := range []string{"/var/lib/kubelet/kubeadm-flags.env", "/etc/default/kubelet", "/etc/sysconfig/kubelet"} {
		text, err := n.ReadFile(n.Path(name))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return c, err
		}
		for _, match := range variable.FindAllSubmatch(text, -1) {
			c.addFlags(strings.Fields(strings.Trim(string(match[1]), `"'`)))
		}
	}
	units := unitfile.MostUsed(unitfile.Find(context.Background(), n, "kubelet"))
	if len(units) == 0 {
		return c, nil
	}
	if units[0].Err != nil {
		return c, units[0].Err
	}
	kubelet := units[0].Pod.Pod.Containers[0]
	c = kubeletConfig{flags: map[string]string{}, directory: kubelet.WorkingDir}
	var words []string
	for _, word := range kubelet.Command[1:] {
		words = append(words, strings.ReplaceAll(word, "$$", "$")) // as a pod would have it
	}
	c.addFlags(words)
	return c, nil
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
	files     []configFile // later files override earlier ones
	err       error        // the first value of a wrong type, with which the kubelet does not start
}

// configFile is a configuration file of the kubelet, or a drop-in.
type configFile struct {
	name string
	root yamledit.Value
}

// field returns the value of a field, and the file that sets it.
func (c *kubeletConfig) field(name string) (value yamledit.Value, file string) {
	for _, f := range slices.Backward(c.files) {
		if value := f.root.Get(name); value.Exists() {
			return value, f.name
		}
	}
	return yamledit.Value{}, ""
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

// RotateKubelet is a command after which kubelet.conf names the file with the certificate that the kubelet
// renews, instead of containing a certificate. Until then, the kubelet must have used the latter.
const RotateKubelet = `sed -i 's|\(client-[a-z]*\)-data: .*|\1: /var/lib/kubelet/pki/kubelet-client-current.pem|' /etc/kubernetes/kubelet.conf`

const kubeletClient = "kubelet-client"

// NewKubeletClient returns a command that creates a new certificate for a user, in the place of the one that the
// kubelet renews. It is needed if that certificate has expired or is missing: then neither the kubelet nor
// kubeadm can renew it. cert is the file that the kubelet uses now.
func NewKubeletClient(user, cert string) string {
	const folder = "/var/lib/kubelet/pki/kubelet-client-"
	command := "umask 077; NEW=" + folder + "$(date +%F-%H-%M-%S).pem; " +
		"kubeadm kubeconfig user --org system:nodes --client-name " + hint.Path(user) +
		" | sed -n s/.*client-[a-z]*-data:.//p | base64 -d >$NEW && test -s $NEW && ln -sfn $NEW " + folder + "current.pem"
	if filepath.Base(cert) == "kubelet.conf" {
		command += " && " + RotateKubelet
	}
	return command
}

// KubeletConfig returns the path of the kubelet's kubeconfig.
func (n Node) KubeletConfig() string { return n.Path("/etc/kubernetes/kubelet.conf") }

// kubeletFiles returns the files of the certificate that kubelet.conf names or contains. Without a valid one
// there, the kubelet does not start, even if it has renewed its certificate elsewhere.
func (n Node) kubeletFiles() Files {
	files := Files{kubeletClient, n.KubeletClient(), n.KubeletClient(), n.PKI("ca.crt")}
	user, err := n.kubeletUser()
	if err != nil { // the check of the kubelet itself reports it
		return files
	}
	for field, file := range map[string]*string{"client-certificate": &files.Cert, "client-key": &files.Key} {
		if data, _ := user.Get(field + "-data").Text(); data != "" {
			*file = n.KubeletConfig()
		} else if path, _ := user.Get(field).Text(); filepath.IsAbs(path) {
			*file = n.Path(path)
		} else if path != "" {
			*file = filepath.Join(filepath.Dir(n.KubeletConfig()), path)
		}
	}
	return files
}

// kubeletUser returns the user of the current context in kubelet.conf.
func (n Node) kubeletUser() (yamledit.Value, error) {
	text, err := n.ReadFile(n.KubeletConfig())
	if err != nil {
		return yamledit.Value{}, err
	}
	doc, err := yamledit.Parse(text)
	if err != nil {
		return yamledit.Value{}, fmt.Errorf("%s: %w", n.KubeletConfig(), err)
	}
	named := func(list, item string, name yamledit.Value) yamledit.Value {
		want, _ := name.Text()
		for _, v := range doc.Root().Get(list).Items() {
			if is, _ := v.Get("name").Text(); is == want {
				return v.Get(item)
			}
		}
		return yamledit.Value{}
	}
	context := named("contexts", "context", doc.Root().Get("current-context"))
	return named("users", "user", context.Get("user")), nil
}

// readPEM reads a file with certificates and keys. From kubelet.conf, it returns those of the current user.
func (n Node) readPEM(path string) ([]byte, error) {
	if path != n.KubeletConfig() {
		return n.ReadFile(path)
	}
	user, err := n.kubeletUser()
	if err != nil {
		return nil, err
	}
	var all []byte
	for _, field := range []string{"client-certificate-data", "client-key-data"} {
		text, _ := user.Get(field).Text()
		data, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, fmt.Errorf("%w: %s of %s: %w", ErrCertificate, field, path, err)
		}
		all = append(append(all, data...), '\n')
	}
	return all, nil
}
