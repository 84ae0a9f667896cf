package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/pflag"
	"k8s.io/client-go/rest"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/statefulset"
	helperpod "github.com/etcd-restore/etcd-restore/pkg/link/pod"
	"github.com/etcd-restore/etcd-restore/plugins/internal/command"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// StatefulSetFlags select an etcd in a StatefulSet instead of a control plane.
type StatefulSetFlags struct {
	Target       string // [NAMESPACE/]NAME; "" for a control plane
	Image        string
	ClientSecret string

	given func(flag string) bool
	set   *statefulset.Set // after the first connection
}

// AddFlags adds the flags to fs.
func (o *StatefulSetFlags) AddFlags(fs *pflag.FlagSet) {
	fs.StringVar(&o.Target, "statefulset", "", "work on the etcd in the StatefulSet `NAMESPACE/NAME` instead of the control plane")
	fs.StringVar(&o.ClientSecret, "client-secret", "", "with --statefulset: `SECRET` with tls.crt and tls.key, or a password, of etcd's user root (default: what the pods use)")
	if fs.Lookup("image") == nil {
		fs.StringVar(&o.Image, "image", "", "with --statefulset: `IMAGE` of this program for the work pods (default: the image of this release; if that is not available, etcd's own, with a copy of the program)")
	}
	o.given = fs.Changed
}

// validate reports flags that contradict each other.
func (o *StatefulSetFlags) validate() error {
	if o.given == nil {
		return nil
	}
	if o.Target == "" {
		if o.given("statefulset") || o.Image != "" || o.ClientSecret != "" {
			return errors.New("--image and --client-secret need --statefulset NAMESPACE/NAME, which must not be empty")
		}
		return nil
	}

	if o.given("image") && (o.given("helper-image") || o.given("node-program")) {
		return errors.New("--image has the program already, so --helper-image and --node-program cannot be combined with it")
	}
	for _, flag := range []string{
		"ssh", "local", "exclude-node", "members", "data-dir-mode", "downgrade",
		"hold", "grace-period", "meet-timeout", "straggler-timeout", "watch-timeout", "watch",
	} {
		if o.given(flag) {
			return fmt.Errorf("--%s is for a control plane, not for --statefulset", flag)
		}
	}
	return nil
}

// words returns the flags for commands that the user can paste.
func (o *StatefulSetFlags) words() string {
	target := o.Target
	if o.set != nil {
		target = o.set.String()
	}
	return hint.Command{}.Flag("statefulset", target).Flag("image", o.Image).Flag("client-secret", o.ClientSecret).Words()
}

// Set returns the StatefulSet after the first connection. It returns nil for a control plane.
func (o *StatefulSetFlags) Set() *statefulset.Set { return o.set }

// ReleaseImage returns the image of this release.
func ReleaseImage() (string, error) {
	version, released := strings.CutPrefix(command.ReadBuildInfo().Version, "v")
	if !released || strings.ContainsAny(version, "-+") {
		return "", exitcode.Usage(output.WithHint(errors.New("this program is not a release, so it has no image"), "build one, and give it with --image; for the steps: %s", hint.Help("install")))
	}
	return releaseImages + version, nil
}

// releaseImages is the name of a release's image, without its version.
const releaseImages = "ghcr.io/etcd-restore/etcd-restore:"

// IsReleaseImage reports whether an image belongs to any release.
func IsReleaseImage(image string) bool { return strings.HasPrefix(image, releaseImages) }

// OpenStatefulSet reads the StatefulSet in the flags. It starts no work pod.
func (o *ClusterOptions) OpenStatefulSet(ctx context.Context) (_ *statefulset.Set, err error) {
	flags := &o.StatefulSet
	options := statefulset.Options{Image: flags.Image, HelperImage: o.HelperImage, ClientSecret: flags.ClientSecret, Patience: o.Pods.Patience}
	if options.Image+o.HelperImage+o.NodeProgram == "" {
		options.Image, _ = ReleaseImage() // other builds have none
	}

	if flags.Image == "" {
		program, err := ProgramFor(o)
		if err != nil {
			return nil, err
		}
		options.Copy = &program
		options.Warn = func(why error) {
			o.Say("warning: work pods use etcd's image and a copy of this program, because one with the release's image has failed: %v", why)
		}
	}

	config, target, err := o.StatefulSetTarget()
	if err != nil {
		return nil, err
	}

	limited, cancel := context.WithTimeout(ctx, 2*fleet.Timeout) // for the credential program of a kubeconfig
	defer cancel()
	set, err := helperpod.Within(limited, func() (*statefulset.Set, error) { return statefulset.Open(limited, config, target, options) })
	if err != nil {
		return nil, err
	}

	flags.set = set
	output.Publish(o.Streams.ErrOut, set.Names())
	return set, nil
}

// StatefulSetTarget returns the StatefulSet in the flags, and the configuration for its API server.
func (o *ClusterOptions) StatefulSetTarget() (config *rest.Config, target statefulset.Target, err error) {
	o.connected = o
	if config, err = o.RESTConfig(); err != nil {
		return nil, target, output.WithHint(err, "give a kubeconfig with permissions in the namespace of the StatefulSet: --kubeconfig FILE")
	}
	namespace, _, err := o.ToRawKubeConfigLoader().Namespace()
	if err == nil {
		target, err = statefulset.ParseTarget(o.StatefulSet.Target, namespace)
	}
	output.Publish(o.Streams.ErrOut, target)
	return config, target, err
}

// connectWorkPods starts a work pod for each pod of the StatefulSet.
func (o *ClusterOptions) connectWorkPods(ctx context.Context) (*fleet.Nodes, error) {
	set, err := o.OpenStatefulSet(ctx)
	if err != nil {
		return nil, err
	}
	_ = set.DeleteWorkPods(ctx, true) // the next requests report missing rights
	return fleet.OfStatefulSet(ctx, set)
}

// ForTarget returns the value for the kind of target that the flags select.
func ForTarget[T any](o *ClusterOptions, hosts, statefulSet T) T {
	if o.StatefulSet.Target != "" {
		return statefulSet
	}
	return hosts
}
