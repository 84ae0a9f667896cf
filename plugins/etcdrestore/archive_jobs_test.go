package etcdrestore_test

import (
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/etcd-restore/etcd-restore/plugins/snapshotx"
	"github.com/etcd-restore/etcd-restore/test/support/azuretest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
	"github.com/etcd-restore/etcd-restore/test/support/need"
	"github.com/etcd-restore/etcd-restore/test/support/s3test"
)

const (
	ofSecrets  = "/api/v1/namespaces/kube-system/secrets/"
	ofCronJobs = "/apis/batch/v1/namespaces/kube-system/cronjobs/"
	pruneJob   = "prune-etcd-archive"
	copyJob    = "copy-etcd-archive"
)

// get decodes the object at a path. It leaves into unchanged if there is none.
func (p *pods) get(t *testing.T, path string, into any) {
	t.Helper()
	text, err := json.Marshal(p.objects[path])
	kit.Must(t, err, json.Unmarshal(text, into))
}

// command returns the schedule and the arguments of a CronJob, or "" if it does not exist.
func (p *pods) command(t *testing.T, name string) string {
	t.Helper()
	if p.objects[ofCronJobs+name] == nil {
		return ""
	}
	var cron batchv1.CronJob
	p.get(t, ofCronJobs+name, &cron)
	return cron.Spec.Schedule + " " + strings.Join(cron.Spec.JobTemplate.Spec.Template.Spec.Containers[0].Args, " ")
}

// secret returns the data of a Secret.
func (p *pods) secret(t *testing.T, name string) map[string][]byte {
	t.Helper()
	var secret corev1.Secret
	p.get(t, ofSecrets+name, &secret)
	return secret.Data
}

// runJob runs the command of a CronJob with the variables and files that a kubelet would give it, and no others.
func (p *pods) runJob(t *testing.T, name string) { p.expectJob(t, name, 0, "") }

// expectJob is runJob for a command with an exit code and a text in its output. Without a text, it must not warn.
func (p *pods) expectJob(t *testing.T, name string, want int, text string) {
	t.Run(name, func(t *testing.T) {
		var cron batchv1.CronJob
		p.get(t, ofCronJobs+name, &cron)
		pod, root := cron.Spec.JobTemplate.Spec.Template.Spec, t.TempDir()
		below := strings.NewReplacer("/etc/", root+"/")
		for i, volume := range pod.Volumes {
			if volume.Secret != nil {
				p.mount(t, volume.Secret, below.Replace(pod.Containers[0].VolumeMounts[i].MountPath))
			}
		}
		for _, variable := range os.Environ() {
			if name, _, _ := strings.Cut(variable, "="); strings.Contains(name, "AWS_") && name != "AWS_EC2_METADATA_DISABLED" {
				t.Setenv(name, "")
				kit.Must(t, os.Unsetenv(name))
			}
		}
		for _, v := range pod.Containers[0].Env {
			if v.ValueFrom == nil {
				t.Setenv(v.Name, below.Replace(v.Value))
			} else if value := p.secret(t, v.ValueFrom.SecretKeyRef.Name)[v.ValueFrom.SecretKeyRef.Key]; value != nil {
				t.Setenv(v.Name, string(value))
			}
		}
		t.Chdir(root)
		var output strings.Builder
		args := strings.Fields(below.Replace(strings.Join(pod.Containers[0].Args, " ")))
		code := snapshotx.Run(t.Context(), snapshotx.Streams{In: strings.NewReader(""), Out: &output, ErrOut: &output}, args)
		ofAge := strings.Count(output.String(), "warning: the newest backup is ") // the archive of these tests has ended long ago
		warns := text == "" && strings.Count(output.String(), "warning") > ofAge
		if code != want || !strings.Contains(output.String(), text) || warns {
			t.Errorf("%q: exit code %d\n%s", args, code, &output)
		}
	})
}

// mount writes the files of a Secret into a directory.
func (p *pods) mount(t *testing.T, source *corev1.SecretVolumeSource, dir string) {
	t.Helper()
	kit.Must(t, os.MkdirAll(dir, 0o700))
	for name, content := range p.secret(t, source.SecretName) {
		if source.Items == nil || slices.ContainsFunc(source.Items, func(item corev1.KeyToPath) bool { return item.Key == name }) {
			kit.Must(t, os.WriteFile(filepath.Join(dir, name), content, 0o600))
		}
	}
}

// watchedStore is an S3 server that records which access keys use which methods, and can refuse requests.
type watchedStore struct {
	*s3test.Store
	mu      sync.Mutex
	used    map[string]bool // "KEY METHOD"
	refuses func(key string, r *http.Request) bool
}

// watchStore starts a store, and sets a variable to its URL.
func watchStore(t *testing.T, variable string) *watchedStore {
	t.Helper()
	s := &watchedStore{Store: s3test.New(s3test.Habits{}), used: map[string]bool{}, refuses: func(string, *http.Request) bool { return false }}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	t.Setenv(variable, server.URL)
	s.URL = server.URL
	return s
}

func (s *watchedStore) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, key, _ := strings.Cut(r.Header.Get("Authorization"), "Credential=")
	key, _, _ = strings.Cut(key, "/")
	s.mu.Lock()
	s.used[key+" "+r.Method] = true
	refused := s.refuses(key, r)
	s.mu.Unlock()
	if refused {
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(http.StatusForbidden)
		return
	}
	s.Store.ServeHTTP(w, r)
}

// refuse replaces the function that selects the requests to refuse.
func (s *watchedStore) refuse(which func(key string, r *http.Request) bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refuses = which
}

// requests returns the keys and methods since the last call.
func (s *watchedStore) requests() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	defer clear(s.used)
	return strings.Join(slices.Sorted(maps.Keys(s.used)), ", ")
}

// fill stores the archive in a directory as s3://backups/prod.
func (s *watchedStore) fill(t *testing.T, dir string) {
	t.Helper()
	kit.Must(t, filepath.WalkDir(dir, func(file string, e os.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		content, err := os.Open(file)
		if err != nil {
			return err
		}
		defer content.Close()
		s.Store.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodPut, path.Join("/backups/prod", strings.TrimPrefix(file, dir)), content))
		return nil
	}))
}

// setCredentials sets the variables with a prefix to an access key. "" removes the key.
func setCredentials(t *testing.T, prefix, key string) {
	t.Helper()
	t.Setenv(prefix+"AWS_ACCESS_KEY_ID", key)
	t.Setenv(prefix+"AWS_SECRET_ACCESS_KEY", strings.ToLower(key))
}

// says reports whether the output of a command contains a text, regardless of line breaks.
func says(got transcript, text string) bool {
	return strings.Contains(strings.Join(strings.Fields(got.err+" "+got.out), " "), text)
}

// TestJobsRun installs the CronJobs for an existing archive, and runs their commands. Each uses its own credentials.
func TestJobsRun(t *testing.T) {
	need.Long(t)
	old, err := filepath.Abs("../../pkg/archive/testdata/v2")
	kit.Must(t, err)
	p, install := installing(t)
	store := watchStore(t, "AWS_ENDPOINT_URL_S3")
	store.fill(t, filepath.Join(old, "archive"))
	setCredentials(t, "PRUNE_", "PRUNER")
	key := filepath.Join(old, "archive-read.key")
	if got := install("--archive-key", key); got.code != 0 || !says(got, "no CronJob deletes old data") || !says(got, "Growth: about 6.2 GB a year") {
		t.Errorf("without a policy: %+v", got)
	}
	if used := store.requests(); strings.Contains(used, "DELETE") || strings.Contains(used, "PRUNER") {
		t.Errorf("without a policy: %s", used)
	}
	got := install("--archive-key", key, "--keep", "14d", "--keep-monthly", "forever")
	if got.code != 0 || !says(got, "Retention: --keep=14d --keep-monthly=forever, schedule \"17 3 * * *\"") || says(got, "Growth:") {
		t.Fatalf("%+v", got)
	}
	if used := store.requests(); !strings.Contains(used, "PRUNER DELETE") || strings.Contains(p.spec(), "UFJVTkVS") { // its base64
		t.Errorf("%s\n%s", used, p.spec())
	}
	p.runJob(t, pruneJob)
	if used := store.requests(); !strings.Contains(used, "PRUNER GET") || strings.Contains(used, "KEY") {
		t.Errorf("archive prune: %s", used)
	}
	setCredentials(t, "PRUNE_", "")
	setCredentials(t, "TO_", "COPIER")
	t.Setenv("TO_ETCDCTL_SSE", "AES256")
	second := watchStore(t, "TO_AWS_ENDPOINT_URL")
	if got := install("--copy-to", "s3://backups/prod", "--copy-keep", "7d"); got.code != 0 {
		t.Fatalf("%+v", got)
	}
	t.Setenv("TO_ETCDCTL_SSE", "")
	store.requests()
	p.runJob(t, copyJob)
	if from, to := store.requests(), second.requests(); from != "KEY GET" || strings.Contains(to, "KEY") || second.Encryption()["prod/next"] != "AES256" {
		t.Errorf("archive copy: %s; %s; %v", from, to, second.Encryption())
	}
}

// TestJobsRestored brings earlier CronJobs back, as a restore does, before the later ones have run.
func TestJobsRestored(t *testing.T) {
	need.Long(t)
	old, err := filepath.Abs("../../pkg/archive/testdata/v2")
	kit.Must(t, err)
	p, install := installing(t)
	store := watchStore(t, "AWS_ENDPOINT_URL_S3")
	store.fill(t, filepath.Join(old, "archive"))
	watchStore(t, "TO_AWS_ENDPOINT_URL")
	setCredentials(t, "PRUNE_", "PRUNER")
	setCredentials(t, "TO_", "COPIER")
	must := func(flags, text string) {
		t.Helper()
		if got := install(append(strings.Fields(flags), "--copy-to=s3://backups/prod", "--archive-key", filepath.Join(old, "archive-read.key"))...); got.code != 0 || !says(got, text) {
			t.Fatalf("%s: %+v", flags, got)
		}
	}
	const short = "--keep 3d --copy-keep 3d"
	must(short, "")
	setCredentials(t, "PRUNE_", "")
	setCredentials(t, "TO_", "")
	for _, later := range []string{"--keep 30d --copy-keep 30d", "--no-prune --copy-keep none"} {
		snapshot := maps.Clone(p.objects)
		must(later, "")
		p.objects = snapshot
		p.expectJob(t, pruneJob, 6, "superseded")
		p.expectJob(t, copyJob, 6, "superseded")
		must(short+" --give-up changes --copy-give-up changes", "")
		p.runJob(t, pruneJob)
		p.runJob(t, copyJob)
	}
	store.refuse(func(_ string, r *http.Request) bool {
		return r.Method == http.MethodPut && strings.Contains(r.URL.Path, "/policies/")
	})
	must("--keep 30d", "the first run of the CronJob prune-etcd-archive records its policy")
	p.expectJob(t, pruneJob, 0, "the policy was not recorded")
	store.refuse(func(_ string, r *http.Request) bool { return r.Method == http.MethodDelete })
	setCredentials(t, "PRUNE_", "PRUNER")
	if got := install("--keep", "30d"); !says(got, "need s3:DeleteObject") {
		t.Errorf("%+v", got)
	}
}

// TestJobsInstalledAgain checks what each later installation does with the CronJobs, and that it says so.
func TestJobsInstalledAgain(t *testing.T) {
	need.Long(t)
	p, install := installing(t)
	setCredentials(t, "PRUNE_", "PRUNER")
	setCredentials(t, "TO_", "COPIER")
	const key = " --archive-key /etc/etcd-archive/archive-write.key"
	prunes := func(policy string) string {
		return "5 4 * * * archive prune s3://backups/prod " + policy + " --yes" + key
	}
	copies := "47 * * * * archive copy s3://backups/prod s3://second/copy --keep=30d" + key
	if got := install("--keep", "14d", "--keep-daily", "90d", "--prune-schedule", "5 4 * * *", "--copy-to", "s3://second/copy", "--copy-keep", "30d"); got.code != 0 {
		t.Fatalf("%+v", got)
	}
	jobs := func() []any {
		return []any{p.objects[ofCronJobs+pruneJob]["spec"], p.objects[ofCronJobs+copyJob]["spec"], p.secret(t, pruneJob), p.secret(t, copyJob)}
	}
	first, err := json.Marshal(jobs())
	kit.Must(t, err)
	setCredentials(t, "PRUNE_", "")
	setCredentials(t, "TO_", "")
	got := install()
	again, err := json.Marshal(jobs())
	if err != nil || string(again) != string(first) || !says(got, "still runs archive prune s3://backups/prod --keep=14d --keep-daily=90d. To remove it, install again with --no-prune") {
		t.Errorf("without flags: %+v, %v\n%s\n%s", got, err, first, again)
	}
	if got := run(t, "archive", "install", "s3://backups/other", "--server", p.url, "--image", "etcd-restore:test"); got.code != 2 || !says(got, "for the previous archive") {
		t.Errorf("for another archive: %+v", got)
	}
	p.sick["24h"] = "the store refuses"
	for _, step := range []struct {
		flags, says, prune, copy string
	}{
		{"--keep 1y --no-copy --interval 24h", "no CronJob was installed or changed", prunes("--keep=14d --keep-daily=90d"), copies},
		{"--keep 7d --give-up changes,daily", "now runs archive prune s3://backups/prod --keep=7d instead of", prunes("--keep=7d"), copies},
		{"--no-prune", "removed the CronJob that ran archive prune", "", copies},
		{"--keep 7d", "--keep needs credentials of its own", "", copies},
		{"--copy-to s3://third/copy", "--copy-to needs credentials of its own", "", copies},
		{"--no-copy", "removed the CronJob that ran archive copy", "", ""},
	} {
		got := install(strings.Fields(step.flags)...)
		if prune, copied := p.command(t, pruneJob), p.command(t, copyJob); !says(got, step.says) || prune != step.prune || copied != step.copy {
			t.Errorf("%s: %+v\n%s\n%s", step.flags, got, prune, copied)
		}
	}
	if len(p.objects) != 2 {
		t.Errorf("left: %v", slices.Collect(maps.Keys(p.objects)))
	}
}

// TestJobMistakes checks that invalid flags for the CronJobs install nothing.
func TestJobMistakes(t *testing.T) {
	p, install := installing(t)
	setCredentials(t, "TO_", "COPIER")
	for flags, want := range map[string]string{
		"--keep 14d":                                  "set PRUNE_AWS_ACCESS_KEY_ID",
		"--keep-daily 90d":                            "--keep is missing",
		"--keep soon":                                 "--keep must be a time",
		"--keep 6m":                                   "months or minutes",
		"--keep=":                                     "--keep is empty",
		"--copy-to s3://second --copy-keep 0":         "--copy-keep 0 could mean",
		"--copy-to s3://second --copy-keep=":          "--copy-keep is empty",
		"--keep 14d --no-prune":                       "contradicts",
		"--keep 14d --prune-secret etcd-archive":      "the Secret of the archivers",
		"--keep 14d --prune-secret missing":           "there is no Secret missing",
		"--keep 14d --prune-schedule nightly":         "five fields",
		"--prune-schedule @daily":                     "--keep is missing",
		"--copy-keep 14d":                             "--copy-to is missing",
		"--copy-to s3://second --copy-keep-daily 90d": "--copy-keep is missing",
		"--copy-to s3://backups/prod/":                "the archive itself",
		"--copy-to s3://b":                            "Bucket name",
		"--copy-to backups":                           "absolute path",
		"--copy-to /mnt/copy --copy-secret mine":      "is a directory",
	} {
		if got := install(strings.Fields(flags)...); got.code != 2 || !says(got, want) || p.writes > 0 {
			t.Errorf("%s: %+v", flags, got)
		}
	}

	setCredentials(t, "PRUNE_", "PRUNER")
	if got := install("--keep=3d", "--copy-to=s3://second", "--copy-schedule=@weekly"); got.code != 2 || !says(got, "before they are copied") || p.writes > 0 {
		t.Errorf("with a copy that runs too rarely: %+v", got)
	}
}

// TestInstallProbes checks that nothing is installed if the store refuses a kind of request.
func TestInstallProbes(t *testing.T) {
	p, install := installing(t)
	store := watchStore(t, "AWS_ENDPOINT_URL_S3")
	setCredentials(t, "PRUNE_", "PRUNER")
	for want, refuses := range map[string]func(string, *http.Request) bool{
		"of the archivers, this machine cannot store an object in parts": func(_ string, r *http.Request) bool { return r.URL.Query().Has("uploads") },
		"of archive prune, this machine cannot delete an object":         func(_ string, r *http.Request) bool { return r.Method == http.MethodDelete },
		"of archive prune, this machine cannot store an object": func(key string, r *http.Request) bool {
			return key == "PRUNER" && r.Method != http.MethodGet && r.Method != http.MethodDelete
		},
	} {
		store.refuse(refuses)
		if got := install("--keep", "14d"); got.code != 1 || !says(got, want) || p.writes > 0 {
			t.Errorf("%s: %+v", want, got)
		}
	}
	if got := install("--keep", "14d", "--no-probe"); got.code != 0 || !says(got, "it is not known whether s3://backups/prod keeps versions") {
		t.Errorf("%+v", got)
	}
}

// TestInstallWarnsOfDeletion checks the warning for each protection of a store, with a Secret of the user.
func TestInstallWarnsOfDeletion(t *testing.T) {
	p, install := installing(t)
	store := watchStore(t, "AWS_ENDPOINT_URL_S3")
	p.objects[ofSecrets+"mine"] = map[string]any{"apiVersion": "v1", "kind": "Secret", "data": map[string][]byte{"AWS_ACCESS_KEY_ID": []byte("MINE"), "AWS_SECRET_ACCESS_KEY": []byte("mine")}}
	versions := map[string]string{"versioning": "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"}
	for _, tc := range []struct {
		settings  map[string]string
		denied    string
		protected bool // the credentials cannot delete versions
		want      string
	}{
		{nil, "", true, "permanently, and so can anyone who controls this cluster: the bucket is not versioned"},
		{versions, "", false, "the credentials also allow deleting earlier versions"},
		{versions, "versioning", true, "archive prune cannot delete: the credentials do not allow reading this"},
		{versions, "", true, ""},
	} {
		store.Configure(tc.settings, strings.Fields(tc.denied)...)
		store.refuse(func(key string, r *http.Request) bool {
			return tc.protected && key == "MINE" && r.URL.Query().Has("versionId")
		})
		if got := install("--keep", "14d", "--prune-secret", "mine"); got.code != 0 || !says(got, tc.want) || tc.want == "" && says(got, "archive prune can") {
			t.Errorf("%q: %+v", tc.want, got)
		}
	}
	setCredentials(t, "", "SAME")
	setCredentials(t, "PRUNE_", "SAME")
	if got := install("--keep", "14d"); got.code != 0 || !says(got, "the archivers have the same credentials") {
		t.Errorf("%+v", got)
	}
	got := run(t, "archive", "remove", "--yes", "--server", p.url, "--node-program", "missing")
	if left := slices.Collect(maps.Keys(p.objects)); got.code != 0 || !says(got, "cronjob/"+pruneJob) || !slices.Equal(left, []string{ofSecrets + "mine"}) {
		t.Errorf("%+v: %q are left", got, left)
	}
}

// TestJobsOnAzure checks that the job that prunes finds the account in the archivers' connection string, but does
// not get their key.
func TestJobsOnAzure(t *testing.T) {
	p, _ := installing(t)
	store := azuretest.Start(t, azuretest.Settings{Versioning: true})
	t.Setenv("AZURE_STORAGE_CONNECTION_STRING", "AccountName=acme;AccountKey=a2V5;BlobEndpoint="+store.Getenv("AZURE_STORAGE_SERVICE_ENDPOINT"))
	t.Setenv("PRUNE_AZURE_STORAGE_SAS_TOKEN", "sig=pruner")
	got := run(t, "archive", "install", "azure://backups/prod", "--server", p.url, "--image", "etcd-restore:test", "--keep", "14d")
	data := p.secret(t, pruneJob)
	if got.code != 0 || !says(got, "it is not known whether azure://backups/prod keeps versions") || len(data) != 1 || string(data["AZURE_STORAGE_SAS_TOKEN"]) != "sig=pruner" {
		t.Errorf("%+v: %s", got, data)
	}
}

// TestJobsForGitOps checks that a dry run with the user's Secrets prints the CronJobs, and no credentials.
func TestJobsForGitOps(t *testing.T) {
	p, install := installing(t)
	store := watchStore(t, "AWS_ENDPOINT_URL_S3")
	got := install("--secret", "a", "--keep", "14d", "--prune-secret", "b", "--copy-to", "s3://second", "--copy-secret", "c", "--dry-run=client", "-o", "yaml")
	if got.code != 0 || strings.Count(got.out, "kind: CronJob") != 2 || strings.Contains(got.out, "kind: Secret") || !says(got, "a dry run does not contact the backup storage") {
		t.Errorf("%+v", got)
	}
	if used := store.requests(); used != "" || p.writes > 0 {
		t.Errorf("%d objects were written; requests: %s", p.writes, used)
	}
}
