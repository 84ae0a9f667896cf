//go:build stores

package stores

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/etcd-restore/etcd-restore/pkg/bucket"
	"github.com/etcd-restore/etcd-restore/test/support/etcdtest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

const region = "us-east-1"

// product is a kind of S3 server.
type product struct {
	name     string
	versions bool // its buckets can keep versions
	// command returns the command for a server at this port of 127.0.0.1, with its data in dir.
	command func(t *testing.T, dir string, port int) *exec.Cmd
}

// eachServer runs a test with a new server of each kind. They run one after the other, because they need much memory.
func eachServer(t *testing.T, test func(*testing.T, *server)) {
	t.Helper()
	kit.NeedOwnNetwork(t)
	for _, p := range []product{{"SeaweedFS", true, seaweedCommand}, {"MinIO", true, minioCommand}, {"rclone", false, rcloneCommand}} {
		t.Run(p.name, func(t *testing.T) { test(t, start(t, p)) })
	}
}

func seaweedCommand(t *testing.T, dir string, port int) *exec.Cmd {
	sockets := t.TempDir()
	cmd := exec.Command(filepath.Join(programs, "weed"), "server", "-ip=127.0.0.1", "-dir="+dir, "-master.telemetry=false", "-master.peers=none",
		"-master.volumeSizeLimitMB=256", "-volume.max=500", "-volume.minFreeSpace=0", "-filer.localSocket="+filepath.Join(sockets, "filer"),
		"-s3", fmt.Sprint("-s3.port=", port), "-s3.port.iceberg=0", "-s3.localSocket="+filepath.Join(sockets, "s3"))
	for _, flag := range []string{"master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc", "s3.port.grpc"} {
		cmd.Args = append(cmd.Args, fmt.Sprintf("-%s=%d", flag, etcdtest.Port(t)))
	}
	cmd.Env = []string{"AWS_ACCESS_KEY_ID=" + etcdtest.S3AccessKey, "AWS_SECRET_ACCESS_KEY=" + etcdtest.S3SecretKey}
	return cmd
}

func minioCommand(_ *testing.T, dir string, port int) *exec.Cmd {
	cmd := exec.Command(filepath.Join(programs, "minio"), "server", "--address", fmt.Sprint("127.0.0.1:", port), dir)
	cmd.Env = []string{"MINIO_ROOT_USER=" + etcdtest.S3AccessKey, "MINIO_ROOT_PASSWORD=" + etcdtest.S3SecretKey, "MINIO_UPDATE=off", "MINIO_BROWSER=off"}
	return cmd
}

func rcloneCommand(_ *testing.T, dir string, port int) *exec.Cmd {
	return exec.Command(filepath.Join(programs, "rclone"), "serve", "s3", "--addr", fmt.Sprint("127.0.0.1:", port),
		"--auth-key", etcdtest.S3AccessKey+","+etcdtest.S3SecretKey, dir)
}

// server is a running S3 server.
type server struct {
	product
	url     string
	client  *minio.Client // for requests that the program under test does not send
	buckets int           // how many were created
}

// start starts a server, and waits until it stores objects.
func start(t *testing.T, p product) *server {
	t.Helper()
	home, port := t.TempDir(), etcdtest.Port(t)
	log, err := os.Create(filepath.Join(home, "log"))
	kit.Must(t, err)
	defer log.Close()
	cmd := p.command(t, t.TempDir(), port)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.Env = home, log, log, append(cmd.Env, "HOME="+home, "PATH="+os.Getenv("PATH"))
	etcdtest.Background(t, cmd)

	address := fmt.Sprint("127.0.0.1:", port)
	s := &server{product: p, url: "http://" + address}
	s.client, err = minio.New(address, &minio.Options{Creds: credentials.NewStaticV4(etcdtest.S3AccessKey, etcdtest.S3SecretKey, ""), Region: region})
	kit.Must(t, err)
	if err := await(t.Context(), s.ready); err != nil {
		output, _ := os.ReadFile(log.Name())
		t.Fatalf("%s does not store objects: %v\n%s", p.name, err, output)
	}
	return s
}

func (s *server) ready(ctx context.Context) error {
	_ = s.client.MakeBucket(ctx, "ready", minio.MakeBucketOptions{}) // it may exist from the last call
	_, err := s.client.PutObject(ctx, "ready", "ready", strings.NewReader("ready"), 5, minio.PutObjectOptions{})
	return err
}

// await calls check until it returns nil. After two minutes it returns the last error.
func await(ctx context.Context, check func(context.Context) error) error {
	limit := time.Now().Add(2 * time.Minute)
	for {
		if err := check(ctx); err == nil || time.Now().After(limit) {
			return err
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// eachBucket runs a test with a new bucket without versions, and with one that keeps them if the server can.
func (s *server) eachBucket(t *testing.T, test func(t *testing.T, name string, versioned bool)) {
	t.Helper()
	t.Run("plain", func(t *testing.T) { test(t, s.newBucket(t, false), false) })
	if s.versions {
		t.Run("versioned", func(t *testing.T) { test(t, s.newBucket(t, true), true) })
	}
}

// newBucket creates a bucket, and returns its name.
func (s *server) newBucket(t *testing.T, versioned bool) string {
	t.Helper()
	s.buckets++
	name := fmt.Sprint("backups-", s.buckets)
	kit.Must(t, s.client.MakeBucket(t.Context(), name, minio.MakeBucketOptions{}))
	if versioned {
		kit.Must(t, s.client.EnableVersioning(t.Context(), name))
	}
	return name
}

// variables returns the environment variables with which programs find the server.
func (s *server) variables() map[string]string {
	return map[string]string{
		"AWS_ENDPOINT_URL": s.url, "AWS_REGION": region, "AWS_EC2_METADATA_DISABLED": "true",
		"AWS_ACCESS_KEY_ID": etcdtest.S3AccessKey, "AWS_SECRET_ACCESS_KEY": etcdtest.S3SecretKey,
	}
}

// open opens the prefix prod in a bucket.
func (s *server) open(t *testing.T, name string) bucket.Versioned {
	t.Helper()
	b, err := bucket.Open(t.Context(), "s3://"+name+"/prod", bucket.S3Options{Getenv: func(name string) string { return s.variables()[name] }})
	kit.Must(t, err)
	return b.(bucket.Versioned)
}
