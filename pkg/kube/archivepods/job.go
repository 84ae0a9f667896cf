package archivepods

import (
	"cmp"
	_ "embed"
	"maps"
	"path"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeapi"
)

// JobKind is the command that a job runs.
type JobKind string

// The kinds of jobs.
const (
	PruneJob JobKind = "prune"
	CopyJob  JobKind = "copy"
)

// JobKinds returns all kinds of jobs.
func JobKinds() []JobKind { return []JobKind{PruneJob, CopyJob} }

// Name returns the name of the CronJob, and of the Secret that is created for it. It does not begin with the name
// of the DaemonSet, because the status commands of all versions take such pods for archivers.
func (k JobKind) Name() string { return string(k) + "-" + Name }

// Selector returns the label selector for the jobs and pods of this kind.
func (k JobKind) Selector() string { return nameLabel + "=" + k.Name() }

// prefix returns the prefix of the job's own environment variables in its pods.
func (k JobKind) prefix() string {
	if k == CopyJob {
		return "TO_"
	}
	return ""
}

// Job contains the settings of a CronJob.
type Job struct {
	Kind     JobKind
	URL      string        // of the archive
	To       string        // URL of the copy; "" for PruneJob
	Policy   []string      // the --keep flags, each as --NAME=VALUE
	GiveUp   []string      // the values of --give-up, if the first run has to record a policy that keeps less
	Schedule string        // in the format of cron
	ID       archive.JobID // "": an earlier release has installed the job

	// Nodes is only set if each node has its own archive. A job that prunes then has a CronJob for each of them, and a job
	// that copies has its source as the only one.
	Nodes []string

	// The following fields are for the store that Target names. For a directory, they can only accept that it has no encryption.
	Settings map[string]string // environment variables that are not secret
	Secret   string            // name of an existing Secret with the credentials; "": create one with Data
	Data     map[string][]byte // names: those of bucket.SecretFiles and bucket.SecretVariables
}

// Target returns the URL of the archive that the job changes.
func (j Job) Target() string { return cmp.Or(j.To, j.URL) }

// Keep returns the value of --keep, or "".
func (j Job) Keep() string {
	for _, arg := range slices.Backward(j.Policy) {
		if value, is := strings.CutPrefix(arg, "--keep="); is {
			return value
		}
	}
	return ""
}

// Deletes reports whether the job deletes objects of Target.
func (j Job) Deletes() bool { return len(j.Policy) > 0 }

const (
	nameLabel    = "app.kubernetes.io/name"
	managerLabel = "app.kubernetes.io/managed-by"

	archiversDir      = "/etc/etcd-archive/"     // directory in the pods with files of the archivers' Secret
	credentialsDir    = "/etc/etcd-archive-job/" // directory in the pods with the job's own Secret
	credentialsVolume = "credentials"
)

//go:embed cronjob.yaml
var jobManifest []byte

// Objects returns the objects of the job for an archive with these archivers, in the order in which they must be
// created.
func (j Job) Objects(archivers Config) (objects []*unstructured.Unstructured, err error) {
	labels := map[string]string{nameLabel: j.Kind.Name(), managerLabel: manager}
	var typed []runtime.Object
	if j.ownsSecret() {
		typed = append(typed, &corev1.Secret{
			TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Secret"},
			ObjectMeta: metav1.ObjectMeta{Name: j.Kind.Name(), Namespace: Namespace, Labels: labels},
			Data:       j.Data,
		})
	}

	for _, node := range j.cronNodes() {
		cron, err := j.cronJob(archivers, node, labels)
		if err != nil {
			return nil, err
		}
		typed = append(typed, cron)
	}

	for _, o := range typed {
		object, err := kubeapi.PlainObject(o)
		if err != nil {
			return nil, err
		}
		objects = append(objects, object)
	}
	return objects, nil
}

// cronJob returns the CronJob for a node, or for any node if that is "".
func (j Job) cronJob(archivers Config, node string, labels map[string]string) (*batchv1.CronJob, error) {
	cron := &batchv1.CronJob{}
	if err := yaml.UnmarshalStrict(jobManifest, cron); err != nil {
		return nil, err
	}

	template := &cron.Spec.JobTemplate
	cron.Name = j.Kind.NameOn(node)
	cron.Spec.Schedule = j.Schedule
	cron.Labels = labels
	template.Labels = labels
	template.Spec.Template.Labels = labels
	if node != "" {
		runOn(&template.Spec.Template.Spec, node)
	}
	return cron, j.complete(&template.Spec.Template.Spec, archivers)
}

// ownsSecret reports whether a Secret is created for the job.
func (j Job) ownsSecret() bool { return j.Secret == "" && len(j.Data) > 0 }

// complete adds the settings to the manifest.
func (j Job) complete(pod *corev1.PodSpec, archivers Config) error {
	directory, err := bucket.Directory(j.Target())
	if err != nil {
		return err
	}

	c := &pod.Containers[0]
	c.Image = archivers.Image
	c.Args = j.arguments(archivers.Encrypted)
	c.Env = append(c.Env, corev1.EnvVar{Name: archive.JobVariable, Value: string(j.ID)})

	if j.Kind == CopyJob {
		readAsArchivers(pod, archivers)
	} else {
		useArchiveKeys(pod, archivers)
	}
	if directory == "" {
		j.useCredentials(pod)
	} else {
		kubeapi.MountDirectory(pod, "target", directory, false)
		c.Env = append(c.Env, literals(j.Kind.prefix(), j.Settings)...)
	}

	if archivers.Program != "" {
		kubeapi.UseProgram(pod, archivers.Program)
	}

	if directory != "" || archivers.Directory != "" { // the directory may belong to any user
		c.SecurityContext.Capabilities.Add = []corev1.Capability{"DAC_OVERRIDE"}
	}
	if slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool { return v.HostPath != nil }) {
		pod.SecurityContext.SELinuxOptions = &corev1.SELinuxOptions{Type: "spc_t"} // the only type that can read files of the node
	}

	kubeapi.Escape(c)
	return nil
}

// giveUpFlag begins the argument with Job.GiveUp.
const giveUpFlag = "--give-up="

func (j Job) arguments(encrypted bool) []string {
	args := []string{"archive", string(j.Kind), j.URL}
	if j.Kind == CopyJob {
		args = append(args, j.To)
	}
	args = append(args, j.Policy...)
	if len(j.GiveUp) > 0 {
		args = append(args, giveUpFlag+strings.Join(j.GiveUp, ","))
	}
	if j.Kind == PruneJob {
		args = append(args, "--yes")
	}
	if encrypted {
		args = append(args, "--archive-key", archiversDir+KeyName)
	}
	return args
}

// useCredentials gives the pod the job's own settings and Secret.
func (j Job) useCredentials(pod *corev1.PodSpec) {
	secret := cmp.Or(j.Secret, j.Kind.Name())
	c := &pod.Containers[0]
	c.Env = append(c.Env, environment(j.Kind.prefix(), j.Settings, secret, credentialsDir, j.Data)...)
	if j.Kind == CopyJob {
		c.Env = append(c.Env, kubeapi.FromSecret(j.Kind.prefix()+customerKey, secret, customerKey))
	}
	mountSecret(pod, credentialsVolume, credentialsDir, secret, nil)
}

// readAsArchivers gives the pod the same access to the archive as the archivers have.
func readAsArchivers(pod *corev1.PodSpec, archivers Config) {
	secret := cmp.Or(archivers.Secret, Name)
	c := &pod.Containers[0]
	if archivers.Directory != "" {
		kubeapi.MountDirectory(pod, "archive", archivers.Directory, true)
	} else {
		c.Env = append(c.Env, environment("", archivers.Settings, secret, archiversDir, archivers.Data)...)
		c.Env = append(c.Env, kubeapi.FromSecret(customerKey, secret, customerKey))
	}
	mountSecret(pod, "archivers", archiversDir, secret, nil)
}

// customerKey is the variable, and the name in the archivers' Secret, of the key with which an S3 store encrypts.
const customerKey = "ETCDCTL_SSE_C_KEY"

// useArchiveKeys gives the pod what the archivers' Secret contains for the archive, but not their credentials.
func useArchiveKeys(pod *corev1.PodSpec, archivers Config) {
	secret := cmp.Or(archivers.Secret, Name)
	c := &pod.Containers[0]

	var items []corev1.KeyToPath
	if archivers.Encrypted {
		items = append(items, corev1.KeyToPath{Key: KeyName, Path: KeyName})
	}
	for _, file := range bucket.SecretFiles() {
		if IsCA(file.Name) && archivers.Data[file.Name] != nil {
			items = append(items, corev1.KeyToPath{Key: file.Name, Path: file.Name})
			c.Env = append(c.Env, corev1.EnvVar{Name: file.Variable, Value: archiversDir + file.Name})
		}
	}
	if len(items) > 0 { // without items, the whole Secret would be mounted
		mountSecret(pod, "archivers", archiversDir, secret, items)
	}

	if archivers.Directory != "" {
		return
	}
	c.Env = append(c.Env, kubeapi.FromSecret(customerKey, secret, customerKey))
	for _, sse := range [][2]string{{"--sse", "ETCDCTL_SSE"}, {"--sse-kms-key-id", "ETCDCTL_SSE_KMS_KEY_ID"}} { // a bucket may refuse other objects
		if i := slices.Index(archivers.Arguments, sse[0]); i >= 0 {
			c.Env = append(c.Env, corev1.EnvVar{Name: sse[1], Value: archivers.Arguments[i+1]})
		}
	}
}

// IsCA reports whether one of bucket.SecretFiles contains CA certificates, and not credentials.
func IsCA(name string) bool { return path.Ext(name) == ".crt" }

// environment returns the variables for a store, each with a prefix. The Secret with the data is mounted at dir.
func environment(prefix string, settings map[string]string, secret, dir string, data map[string][]byte) (env []corev1.EnvVar) {
	for _, file := range bucket.SecretFiles() {
		if file.Optional || data[file.Name] != nil {
			env = append(env, corev1.EnvVar{Name: prefix + file.Variable, Value: dir + file.Name})
		}
	}
	env = append(env, literals(prefix, settings)...)
	for _, name := range bucket.SecretVariables() {
		env = append(env, kubeapi.FromSecret(prefix+name, secret, name))
	}
	return env
}

// literals returns settings as variables, each with a prefix.
func literals(prefix string, settings map[string]string) (env []corev1.EnvVar) {
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		env = append(env, corev1.EnvVar{Name: prefix + name, Value: settings[name]})
	}
	return env
}

// mountSecret mounts the items of a Secret, or all of it if there are none.
func mountSecret(pod *corev1.PodSpec, volume, dir, secret string, items []corev1.KeyToPath) {
	kubeapi.Mount(pod, corev1.VolumeMount{Name: volume, MountPath: path.Clean(dir), ReadOnly: true},
		corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: secret, Items: items, DefaultMode: new(int32(0o400))}})
}
