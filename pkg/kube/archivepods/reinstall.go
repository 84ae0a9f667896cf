package archivepods

import (
	"bytes"
	"context"
	"reflect"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
	"github.com/etcd-restore/etcd-restore/pkg/storage/keyspace"
)

// The settings of archivers for which the user has given no flag.
const (
	DefaultInterval = 10 * time.Second
	DefaultMetrics  = "127.0.0.1:9379"
)

// Equal reports whether two installations have the same settings, and as many archivers that are ready.
func (is Installation) Equal(other Installation) bool {
	sameObjects := reflect.DeepEqual(is.set["spec"], other.set["spec"]) && reflect.DeepEqual(is.Data, other.Data)
	return sameObjects && is.PerNode == other.PerNode && is.Ready == other.Ready
}

// Command returns the command that installs the archivers and their jobs in a cluster that has none. It has placeholders
// for secrets, and lacks the credentials, which install takes from the environment.
func (is Installation) Command(jobs []Job) hint.Command {
	c := hint.Plugin("archive install", is.URL)
	for _, j := range jobs {
		c = j.addTo(c)
	}

	for _, setting := range []struct{ name, usual string }{
		{"interval", DefaultInterval.String()}, {"metrics", DefaultMetrics}, {"sse", ""}, {"sse-kms-key-id", ""}, {"limit-upload", ""},
	} {
		if value := FlagIn(is.Arguments, setting.name); value != setting.usual {
			c = c.Flag(setting.name, value)
		}
	}
	if is.Data[customerKey] != nil && is.Secret == "" {
		c = c.Flag("sse-c-key", "FILE")
	}
	if is.Data[HeartbeatName] != nil && is.Secret == "" {
		c = c.Flag("heartbeat", HeartbeatPlaceholder)
	}
	return c.Flag("image", is.Image).Flag("secret", is.Secret).When(is.KeepPKI, "keep-pki").When(is.Unencrypted, "unencrypted")
}

// FlagIn returns the last value of a flag in the arguments of a container, or "".
func FlagIn(args []string, name string) (value string) {
	for i, arg := range args {
		if joined, is := strings.CutPrefix(arg, "--"+name+"="); is {
			value = joined
		} else if arg == "--"+name && i+1 < len(args) {
			value = args[i+1]
		}
	}
	return value
}

// addTo returns a command of archive install with the flags for the job.
func (j Job) addTo(c hint.Command) hint.Command {
	kind := string(j.Kind) + "-"
	if j.Kind == CopyJob {
		c = withPolicy(c.Flag("copy-to", j.To), kind, j.Policy)
	} else {
		c = withPolicy(c, "", j.Policy)
	}
	if j.Schedule != j.Kind.DefaultSchedule() {
		c = c.Flag(kind+"schedule", j.Schedule)
	}
	if j.Secret != j.Kind.Name() {
		c = c.Flag(kind+"secret", j.Secret)
	}
	return c
}

// All returns the jobs that are installed.
func (c JobCluster) All(ctx context.Context) (jobs []Job, err error) {
	for _, kind := range JobKinds() {
		job, err := c.Installed(ctx, kind)
		if err != nil {
			return nil, err
		}
		if job != nil {
			jobs = append(jobs, *job)
		}
	}
	return jobs, nil
}

// Stored describes the scheduled backup in a snapshot.
type Stored struct {
	Archivers bool
	Jobs      []JobKind

	URL     string // of the archive; "" if it is not known, because the DaemonSet is encrypted
	Program string // see Config
}

// InSnapshot returns the archivers and the jobs in a snapshot. It finds them by their keys, so it also works if the values
// are encrypted.
func InSnapshot(ctx context.Context, view *keyspace.View) (s Stored, err error) {
	err = view.History(ctx, 0, nil, func(c keyspace.Change) error {
		if !c.Live {
			return nil
		}
		if bytes.HasSuffix(c.Key, []byte("/daemonsets/"+Namespace+"/"+Name)) {
			s.readArchivers(c.Value)
		}

		_, name, isJob := bytes.Cut(c.Key, []byte("/cronjobs/"+Namespace+"/"))
		for _, kind := range JobKinds() {
			if isJob && bytes.HasPrefix(name, []byte(kind.Name())) && !slices.Contains(s.Jobs, kind) {
				s.Jobs = append(s.Jobs, kind)
			}
		}
		return nil
	})
	return s, err
}

// readArchivers sets the facts in the stored value of the DaemonSet.
func (s *Stored) readArchivers(value []byte) {
	s.Archivers = true
	var set appsv1.DaemonSet
	if _, _, err := scheme.Codecs.UniversalDeserializer().Decode(value, nil, &set); err == nil {
		s.URL, _ = archiverArguments(set.Spec.Template.Spec)
		s.Program = kubeapi.ProgramOf(&set.Spec.Template.Spec)
	}
}
