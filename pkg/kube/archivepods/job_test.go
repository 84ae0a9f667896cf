package archivepods_test

import (
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"k8s.io/client-go/kubernetes/fake"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestManifests compares the objects with files, in which all permissions of the pods are visible.
func TestManifests(t *testing.T) {
	t.Parallel()
	inBucket := archivepods.Config{
		URL: "s3://backups/prod", Image: "etcd-restore:test", Encrypted: true, Arguments: []string{"--sse", "AES256"},
		Data: map[string][]byte{"ca.crt": []byte("CA"), "aws-config": []byte("role")},
	}
	onNodes := archivepods.Config{URL: "/mnt/archive", Directory: "/mnt/archive", Image: "kube-apiserver", Program: "/var/lib/program"}
	for name, tc := range map[string]struct {
		job       archivepods.Job
		archivers archivepods.Config
	}{
		"prune-bucket":    {archivepods.Job{Kind: archivepods.PruneJob, Data: map[string][]byte{"AWS_ACCESS_KEY_ID": []byte("PRUNER")}}, inBucket},
		"prune-directory": {archivepods.Job{Kind: archivepods.PruneJob}, onNodes},
		"copy-directory":  {archivepods.Job{Kind: archivepods.CopyJob, To: "s3://second/prod", Secret: "mine", Settings: map[string]string{"AWS_REGION": "auto"}}, onNodes},
	} {
		tc.job.URL, tc.job.Policy, tc.job.Schedule = tc.archivers.URL, []string{"--keep=14d"}, tc.job.Kind.DefaultSchedule()
		tc.job.ID = "manifest"
		objects, err := tc.job.Objects(tc.archivers)
		kit.Must(t, err)
		text, err := yaml.Marshal(objects)
		kit.Must(t, err)
		kit.Golden(t, fmt.Sprintf("testdata/%s.yaml", name), string(text))
	}
}

// TestPruneWithoutKey checks that the pod gets no file of the archivers' Secret if it needs none.
func TestPruneWithoutKey(t *testing.T) {
	t.Parallel()
	cron := cronJob(t, archivepods.Job{Kind: archivepods.PruneJob, URL: "s3://backups/prod", Secret: "mine"}, archivepods.Config{Secret: "theirs"})
	if text, err := json.Marshal(cron.Spec.JobTemplate.Spec.Template.Spec.Volumes); err != nil || strings.Contains(string(text), "theirs") {
		t.Errorf("%s, %v", text, err)
	}
}

// TestInstalled checks that a job is read back as it was written, also with characters that a kubelet replaces.
func TestInstalled(t *testing.T) {
	t.Parallel()
	archivers := archivepods.Config{Encrypted: true, Settings: map[string]string{"AWS_REGION": "first"}, Arguments: []string{"--sse", "AES256"}}
	for kind, to := range map[archivepods.JobKind]string{archivepods.PruneJob: "", archivepods.CopyJob: "s3://second/$$"} {
		want := archivepods.Job{
			Kind: kind, URL: "s3://backups/$(HOME)", To: to, Policy: []string{"--keep=1d", "--keep-daily=9d"}, Schedule: "@daily", ID: "ID",
			Settings: map[string]string{"AWS_ENDPOINT_URL_S3": "https://$(HOME)"}, Secret: "mine",
		}
		got, err := archivepods.JobCluster{Kube: fake.NewClientset(cronJob(t, want, archivers))}.Installed(t.Context(), kind)
		if err != nil || !reflect.DeepEqual(got, &want) {
			t.Errorf("%+v, %v", got, err)
		}
	}
}

// TestAlertCases checks that the alerts are tested with the name of each CronJob.
func TestAlertCases(t *testing.T) {
	t.Parallel()
	cases, err := os.ReadFile("../../../plugins/snapshotx/testdata/alerts.yml")
	kit.Must(t, err)
	for _, kind := range archivepods.JobKinds() {
		if !strings.Contains(string(cases), `cronjob="`+kind.Name()+`"`) {
			t.Errorf("the CronJob %s has no case", kind.Name())
		}
	}
}
