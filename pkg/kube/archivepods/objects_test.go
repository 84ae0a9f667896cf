package archivepods_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestExternal checks that archivers use the client certificate of the API servers if the etcd is external.
func TestExternal(t *testing.T) {
	t.Parallel()
	c := archivepods.Config{URL: "/mnt/archive", Secret: "own", Etcd: archivepods.External{
		Endpoints: []string{"https://10.0.0.1:2379", "https://10.0.0.2:2379"}, CAFile: "/ssl/ca.pem", CertFile: "/ssl/node.pem", KeyFile: "/ssl/node-key.pem",
	}}
	objects, err := c.Objects()
	kit.Must(t, err)
	text, err := json.Marshal(objects)
	kit.Must(t, err)
	for _, want := range []string{
		`"--endpoints","https://10.0.0.1:2379,https://10.0.0.2:2379","--cacert","/etc/kubernetes/pki/etcd/ca.crt"`,
		`{"hostPath":{"path":"/ssl/ca.pem","type":"File"},"name":"ca"}`,
		`{"hostPath":{"path":"/ssl/node.pem","type":"File"},"name":"certificate"}`,
		`{"hostPath":{"path":"/ssl/node-key.pem","type":"File"},"name":"certificate-key"}`,
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("%s is missing from\n%s", want, text)
		}
	}
}

// TestLiteral checks that the archivers get a URL unchanged, although the kubelet replaces $(NAME) by a
// variable.
func TestLiteral(t *testing.T) {
	t.Parallel()
	c := archivepods.Config{URL: "s3://backups/$(AWS_REGION)/$$HOME", Secret: "own", Settings: map[string]string{"AWS_ENDPOINT_URL_S3": "https://$(HOME)"}}
	objects, err := c.Objects()
	kit.Must(t, err)
	text, err := json.Marshal(objects)
	kit.Must(t, err)
	for _, want := range []string{`"s3://backups/$$(AWS_REGION)/$$$$HOME"`, `"https://$$(HOME)"`} {
		if !strings.Contains(string(text), want) {
			t.Errorf("%s is missing from\n%s", want, text)
		}
	}
}

// TestFilesOfOtherUsers checks that root in the pods may use mounted files of other users, as kubespray's certificates
// are, and that it still cannot change the certificates.
func TestFilesOfOtherUsers(t *testing.T) {
	t.Parallel()
	objects, err := archivepods.Config{URL: "s3://backups/prod", Secret: "own"}.Objects()
	kit.Must(t, err)
	text, err := json.Marshal(objects)
	kit.Must(t, err)
	for _, want := range []string{
		`"capabilities":{"add":["DAC_OVERRIDE"],"drop":["ALL"]}`,
		`"name":"ca","readOnly":true`, `"name":"certificate","readOnly":true`, `"name":"certificate-key","readOnly":true`,
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("%s is missing from\n%s", want, text)
		}
	}
}
