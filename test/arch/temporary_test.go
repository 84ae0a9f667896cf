package arch

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// TestTemporaryFilesHaveOwners checks that a killed command leaves no secrets in a file that no later command finds.
func TestTemporaryFilesHaveOwners(t *testing.T) {
	t.Parallel()
	creates := regexp.MustCompile(`os\.(Mkdir|Create)Temp\(""`)
	allowed := regexp.MustCompile(`/(` + strings.Join([]string{
		"internal/base/durable",        // files without a name
		"pkg/internal/host/kubeadmcmd", // kubeadm's public configuration
		"pkg/recovery",                 // plans
		"test",
	}, "|") + `)/|_test\.go$`)
	eachFile(t, ".go", func(path, text string) {
		if creates.MatchString(text) && !allowed.MatchString(filepath.ToSlash(path)) {
			t.Errorf("%s creates a temporary file: use scratch.New or durable.Nameless, and see docs/security.md", path)
		}
	})
}
