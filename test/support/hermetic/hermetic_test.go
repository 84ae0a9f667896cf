package hermetic

import (
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/etcd-restore/etcd-restore/test/support/userenv"
)

func init() { Enter() }

// atStart is read before init runs, as libraries do.
var atStart = os.Environ()

// TestMain prints the settings of the process and exits with 7, if the first argument after the flags is "print".
func TestMain(m *testing.M) {
	flag.Parse()
	if flag.Arg(0) != "print" {
		os.Exit(m.Run())
	}
	fmt.Printf("\n%s\numask %03o\n", strings.Join(atStart, "\n"), syscall.Umask(0))
	fmt.Println("proxy for downloads:", slices.Contains(userenv.ForDownloads(), "https_proxy=hostile"))
	os.Exit(7)
}

var hostile = strings.Fields(`ETCDCTL_ENDPOINTS ETCD_NAME ETCD_RESTORE_SSH AWS_PROFILE AZURE_STORAGE_KEY KUBECONFIG
	https_proxy SSL_CERT_FILE LANGUAGE TZ XDG_CONFIG_HOME GIT_DIR SSH_AUTH_SOCK GODEBUG NOT_INVENTED_YET`)

// settings starts this binary with hostile settings and a value for TEST_ISOLATED, and returns what it prints.
func settings(t *testing.T, isolation string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-c", `umask 002; exec "$0" "$@" print`, os.Args[0])
	cmd.Args = append(cmd.Args, args...)
	cmd.Env = append(os.Environ(), isolated+"="+isolation, "TEST_SEED=5", "TEST_TMPDIR="+os.TempDir(), "TMPDIR="+t.TempDir())
	for _, name := range hostile {
		cmd.Env = append(cmd.Env, name+"=hostile")
	}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != 7 {
		t.Fatalf("want exit code 7, got %v\n%s", err, out)
	}
	return string(out)
}

func TestIsolated(t *testing.T) {
	t.Parallel()
	got := settings(t, "", "-test.v")
	for _, name := range hostile {
		if strings.Contains(got, "\n"+name+"=hostile") {
			t.Errorf("the tests get the user's %s", name)
		}
	}
	for _, line := range []string{
		"umask 022", "TEST_SEED=5", "TMPDIR=" + os.TempDir(), "proxy for downloads: true", "GOCACHE=" + os.Getenv("GOCACHE"),
	} {
		if !strings.Contains(got, "\n"+line+"\n") {
			t.Errorf("the tests do not get %s", line)
		}
	}
	home := regexp.MustCompile(`\nHOME=(.+)`).FindStringSubmatch(got)[1]
	if _, err := os.Stat(home); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the home directory %s is not temporary: %v", home, err)
	}
}

func TestChildrenKeepVariables(t *testing.T) {
	t.Parallel()
	for role, got := range map[string]string{"a test": settings(t, "1", "-test.v"), "a program": settings(t, "")} {
		if !strings.Contains(got, "\nETCDCTL_ENDPOINTS=hostile\n") {
			t.Errorf("a child in the role of %s loses its variables", role)
		}
	}
}
