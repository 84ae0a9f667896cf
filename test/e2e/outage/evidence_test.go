//go:build e2e

package outage

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// record adds a line to the transcript.
func (w *world) record(format string, args ...any) {
	fmt.Fprintf(&w.transcript, "[%s] %s\n", time.Now().UTC().Format("15:04:05.0"), fmt.Sprintf(format, args...))
}

// fail ends the case, because it has broken a rule.
func (w *world) fail(r rule, format string, args ...any) {
	message := fmt.Sprintf("%s: %s", r, fmt.Sprintf(format, args...))
	w.record("FAILED %s", message)
	w.t.Fatal(message)
}

// saveEvidence stores a failed case, or with OUTAGE_KEEP any case, below TEST_FAILURES. Without that variable,
// it logs the transcript.
func (w *world) saveEvidence(o outage) {
	if !w.t.Failed() && os.Getenv("OUTAGE_KEEP") == "" {
		return
	}
	root := os.Getenv("TEST_FAILURES")
	if root == "" {
		w.t.Log(w.transcript.String())
		return
	}
	files := map[string][]byte{"description.txt": fmt.Appendln(nil, o), "transcript.txt": w.transcript.Bytes()}
	for _, m := range w.Machines {
		files[m.Name+".log"] = m.EtcdLog(300)
	}
	for name, content := range files {
		kit.Must(w.t, os.WriteFile(filepath.Join(w.evidence, name), content, 0o644))
	}
	kit.Must(w.t, os.MkdirAll(root, 0o755))
	dir, err := os.MkdirTemp(root, "outage-"+filepath.Base(w.t.Name())+"-")
	kit.Must(w.t, err)
	kit.Must(w.t, os.Chmod(dir, 0o755), os.CopyFS(dir, os.DirFS(w.evidence)))
	w.t.Log("saved in", dir)
}
