package kubeadm_test

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/sample"
	"github.com/etcd-restore/etcd-restore/test/support/yamlstyle"
)

const kubeletConfigFile = `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
staticPodPath: %s
containerRuntimeEndpoint: unix:///run/%s.sock
healthzBindAddress: 127.0.0.1
healthzPort: %d
authentication: {anonymous: {enabled: false}, x509: {clientCAFile: /etc/kubernetes/pki/ca.crt}}
clusterDNS: [10.96.0.10]
`

// kubeletConfiguration has the fields that kubeadm.Kubelet depends on.
type kubeletConfiguration struct {
	APIVersion               string `json:"apiVersion"`
	Kind                     string `json:"kind"`
	StaticPodPath            string `json:"staticPodPath,omitempty"`
	ContainerRuntimeEndpoint string `json:"containerRuntimeEndpoint,omitempty"`
	HealthzBindAddress       string `json:"healthzBindAddress,omitempty"`
	HealthzPort              *int32 `json:"healthzPort,omitempty"`
}

func (c *kubeletConfiguration) DeepCopyObject() runtime.Object { copied := *c; return &copied }
func (c *kubeletConfiguration) GetObjectKind() schema.ObjectKind {
	return schema.EmptyObjectKind
}

// decodeKubelet decodes a configuration as the kubelet does.
func decodeKubelet(text []byte) (*kubeletConfiguration, error) {
	scheme := runtime.NewScheme()
	kind := schema.GroupVersionKind{Group: "kubelet.config.k8s.io", Version: "v1beta1", Kind: "KubeletConfiguration"}
	scheme.AddKnownTypeWithName(kind, &kubeletConfiguration{})
	object, _, err := serializer.NewCodecFactory(scheme).UniversalDeserializer().Decode(text, nil, nil)
	if err != nil {
		return nil, err
	}
	return object.(*kubeletConfiguration), nil
}

// effective returns the configuration of a kubelet with these arguments: a file, then the drop-in files in
// the order of their paths, then flags. It follows NewKubeletCommand in k8s.io/kubernetes/cmd/kubelet/app.
func effective(node kubeadm.Node, args []string) (kubeadm.Kubelet, error) {
	flags := map[string]string{}
	for _, arg := range args {
		name, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		flags[strings.ReplaceAll(name, "_", "-")] = value
	}
	merged := map[string]any{}
	merge := func(file string) error {
		text, err := os.ReadFile(file)
		if err != nil {
			return err
		}
		config, err := decodeKubelet(text)
		if err != nil {
			return err
		}
		converted, err := yaml.YAMLToJSON(text)
		if err != nil {
			return err
		}
		var fields map[string]any
		if err := json.Unmarshal(converted, &fields); err != nil {
			return err
		}
		for name, value := range fields {
			if merged[name] = value; value == nil {
				delete(merged, name)
			}
		}
		if path := config.StaticPodPath; path != "" && !filepath.IsAbs(path) && file == node.Path(flags["config"]) {
			merged["staticPodPath"] = filepath.Join(filepath.Dir(flags["config"]), path)
		}
		return nil
	}
	merged["apiVersion"], merged["kind"] = "kubelet.config.k8s.io/v1beta1", "KubeletConfiguration"
	if flags["config"] != "" {
		if err := merge(node.Path(flags["config"])); err != nil {
			return kubeadm.Kubelet{}, err
		}
	}
	if dir := flags["config-dir"]; dir != "" {
		err := filepath.WalkDir(node.Path(dir), func(path string, entry fs.DirEntry, err error) error {
			if err != nil || entry.IsDir() || filepath.Ext(path) != ".conf" {
				return err
			}
			return merge(path)
		})
		if err != nil {
			return kubeadm.Kubelet{}, err
		}
	}
	for flag, field := range map[string]string{
		"pod-manifest-path": "staticPodPath", "container-runtime-endpoint": "containerRuntimeEndpoint", "healthz-bind-address": "healthzBindAddress",
	} {
		if value, given := flags[flag]; given {
			merged[field] = value
		}
	}
	if port, err := strconv.Atoi(flags["healthz-port"]); err == nil {
		merged["healthzPort"] = port
	}
	text, err := json.Marshal(merged)
	if err != nil {
		return kubeadm.Kubelet{}, err
	}
	config, err := decodeKubelet(text)
	if err != nil {
		return kubeadm.Kubelet{}, err
	}
	if config.StaticPodPath != "" {
		config.StaticPodPath = filepath.Join("/", config.StaticPodPath) // the working directory of services
	}
	k := kubeadm.Kubelet{StaticPodPath: config.StaticPodPath, RuntimeEndpoint: config.ContainerRuntimeEndpoint}
	port := 10248
	if config.HealthzPort != nil {
		port = int(*config.HealthzPort)
	}
	if host := config.HealthzBindAddress; port != 0 && (host == "" || host == "0.0.0.0") {
		k.Healthz = fmt.Sprint("127.0.0.1:", port)
	} else if port != 0 {
		k.Healthz = fmt.Sprint(host, ":", port)
	}
	return k, nil
}

// TestVariants writes units and configurations of kubelets in different styles. If the kubelet's own decoder accepts the
// configuration, Node.Kubelet must return the same values.
func TestVariants(t *testing.T) {
	t.Parallel()
	random, read := sample.Rand(t), 0
	const runs = 60
	for range runs {
		node := kubeadm.Node{Root: t.TempDir()}
		args := writeKubelet(t, random, node)
		want, err := effective(node, args)
		if err != nil { // the kubelet does not start with this configuration
			continue
		}
		read++
		if got, err := node.Kubelet(); err != nil || got != want {
			t.Errorf("got  %+v, %v\nwant %+v\narguments: %s\n%s", got, err, want, args, files(t, node.Root))
		}
	}
	if read < runs/2 {
		t.Errorf("only %d of %d configurations are valid", read, runs)
	}
}

func files(t *testing.T, root string) string {
	var b strings.Builder
	kit.Must(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		fmt.Fprintf(&b, "--- %s\n%q\n", strings.TrimPrefix(path, root), text)
		return err
	}))
	return b.String()
}

// writeKubelet writes the files of a kubelet, and returns the arguments that systemd gives it.
func writeKubelet(t *testing.T, random *rand.Rand, node kubeadm.Node) []string {
	t.Helper()
	oneOf := func(all ...string) string { return all[random.IntN(len(all))] }
	config := func() string {
		text := fmt.Sprintf(kubeletConfigFile, oneOf("/etc/kubernetes/manifests", "/static", "manifests"), oneOf("a", "b", "c"), 10248+random.IntN(3))
		return yamlstyle.Rewrite(t, random, text)
	}
	file := oneOf("/var/lib/kubelet/config.yaml", "/etc/kubernetes/kubelet.yaml")
	write(t, node.Path(file), []byte(config()))
	var given []string
	if random.IntN(10) > 0 {
		given = append(given, "--config="+file)
	}
	if random.IntN(2) == 0 {
		given = append(given, "--config-dir=/etc/kubelet.d")
		write(t, node.Path("/etc/kubelet.d/10-a.conf"), []byte(config()))
		for _, name := range []string{"20-b.conf", "20-b.yaml", ".30-c.conf", "15/d.conf"} {
			if random.IntN(3) == 0 {
				write(t, node.Path("/etc/kubelet.d/"+name), []byte("apiVersion: kubelet.config.k8s.io/v1beta1\nkind: KubeletConfiguration\n"+
					oneOf("staticPodPath: /dropped\n", "healthzPort: 1\n", "healthzPort: null\n", "containerRuntimeEndpoint: unix:///run/dropped.sock\n")))
			}
		}
	}
	for range random.IntN(3) {
		given = append(given, oneOf("--pod-manifest-path=/flag", "--pod_manifest_path=/underscores", "--container-runtime-endpoint=unix:///run/flag1.sock", "--container-runtime-endpoint=unix:///run/flag2.sock", "--healthz-port=10300", "--healthz-bind-address=127.0.0.2"))
	}
	given = append(given, "--v=2")

	// Each argument is either in ExecStart itself, or in a variable that ExecStart names.
	const folder = "/etc/systemd/system/kubelet.service"
	line, variables := "", ""
	environment := map[string]string{} // by file
	for i, arg := range given {
		name := fmt.Sprint("KUBELET_ARGS_", len(given)-i)
		word := oneOf(arg, arg, `"`+arg+`"`, strings.Replace(arg, "=", " ", 1))
		switch random.IntN(4) {
		case 0:
			line += oneOf(" ", " \\\n  ") + word
		case 1:
			line += " $" + name
			variables += fmt.Sprintf("Environment=\"%s=%s\"\n", name, arg)
		default:
			file := oneOf("/var/lib/kubelet/kubeadm-flags.env", "/etc/default/kubelet")
			line += " $" + name
			environment[file] += fmt.Sprintf("%s=%s\n", name, oneOf(arg, `"`+arg+`"`, "'"+arg+"'"))
		}
	}
	for _, file := range []string{"/var/lib/kubelet/kubeadm-flags.env", "/etc/default/kubelet"} {
		variables += "EnvironmentFile=-" + file + "\n"
		if random.IntN(2) == 0 || environment[file] != "" {
			write(t, node.Path(file), []byte("# KUBELET_ARGS_1=--config=/commented\n"+environment[file]+oneOf("", "UNUSED=--pod-manifest-path=/unused\n")))
		}
	}
	unit := "[Unit]\nDescription=kubelet\n\n[Service]\n" + variables + "ExecStart=/usr/bin/kubelet" + line + "\nRestart=always\n"
	switch random.IntN(3) {
	case 0:
		write(t, node.Path(folder), []byte(unit))
	case 1: // as in kubeadm's packages
		write(t, node.Path("/usr/lib/systemd/system/kubelet.service"), []byte("[Service]\nExecStart=/usr/bin/kubelet --pod-manifest-path=/replaced\n"))
		write(t, node.Path("/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf"), []byte(strings.Replace(unit, "ExecStart=", "ExecStart=\nExecStart=", 1)))
	case 2: // a drop-in in /etc replaces the one with the same name
		write(t, node.Path("/usr/lib/systemd/system/kubelet.service"), []byte("[Service]\nExecStart=/usr/bin/kubelet\n"))
		write(t, node.Path("/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf"), []byte("[Service]\nExecStart=\nExecStart=/usr/bin/kubelet --pod-manifest-path=/hidden\n"))
		write(t, node.Path(folder+".d/10-kubeadm.conf"), []byte(strings.Replace(unit, "ExecStart=", "ExecStart=\nExecStart=", 1)))
	}
	return slices.Clone(given)
}
