package nodefix

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
)

// planKernel sets the kernel parameters without which the kubelet does not start, also for the next boot, and restarts it.
func planKernel(ctx context.Context, n *Node, a decision.SetKernel) (*Plan, error) {
	kubelet, err := planKubeletRestart(ctx, n, decision.RestartKubelet{})
	if err != nil {
		return nil, err
	}

	var settings, lines []string
	for _, wanted := range a.Parameters() {
		value, err := kernelParameter(wanted.Name)
		if err != nil {
			return nil, err
		}

		if wanted.Accepts(value) { // an earlier kubelet may have set it, so the next boot needs it, too
			wanted.Value = value
		} else {
			lines = append(lines, fmt.Sprintf("%s, which is %d now", wanted, value))
		}
		settings = append(settings, wanted.String())
	}
	if len(lines) == 0 {
		return n.onlyRestart(kubelet), nil
	}

	p := &Plan{State: kubelet.State, Since: kubelet.Since, Lines: lines, Effect: kubelet.with(decision.KernelFile)}
	p.Does = "set kernel parameters, also in " + decision.KernelFile + ", and " + kubelet.Does
	p.Do = func(ctx context.Context, keep string) error {
		if err := addLines(keep, decision.KernelFile, settings); err != nil { // first, because the diagnosis only sees the kernel
			return err
		}
		if err := executePrivileged(ctx, "sysctl", append([]string{"-w"}, settings...)...); err != nil {
			return err
		}
		return kubelet.Do(ctx, keep)
	}
	return p, nil
}

func kernelParameter(name string) (int, error) {
	text, err := bounded.ReadFile("/proc/sys/"+strings.ReplaceAll(name, ".", "/"), bounded.File)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(strings.TrimSpace(string(text)))
}

// addLines appends the lines that a file lacks. It creates the file if necessary.
func addLines(keep, path string, lines []string) error {
	before, err := bounded.ReadFile(path, bounded.File)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	text := strings.TrimSpace(string(before))
	for _, line := range lines {
		if !strings.Contains("\n"+text+"\n", "\n"+line+"\n") {
			text = strings.TrimSpace(text + "\n" + line)
		}
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return writeFile(keep, path, []byte(text+"\n"))
}
