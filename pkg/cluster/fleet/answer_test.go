package fleet_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/clusterrestore"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/test/support/fleettest"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestLongAnswer asks a process that prints valid JSON of more than 16 MiB, in each way that keeps the answer in
// memory.
func TestLongAnswer(t *testing.T) { // not parallel: a file cannot be executed while a forked process has it open for writing
	program := filepath.Join(t.TempDir(), "program")
	kit.Must(t, os.WriteFile(program, []byte("#!/bin/sh\nhead -c 17000000 /dev/zero | tr '\\0' ' '; echo '{}'\n"), 0o700))
	n := transport.NewLocal("cp1", program)
	errs := map[string]error{
		"status": fleet.Ask(t.Context(), n, time.Minute).Err,
		"save":   fleettest.New().NewLoan(n).Make(t.Context(), nodeapi.SaveRequest{}, nil),
	}
	_, _, errs["recovery"] = clusterrestore.Find(t.Context(), []transport.Node{n}, "")
	for name, err := range errs {
		if err == nil || !strings.Contains(err.Error(), "more than 16 MiB") {
			t.Errorf("%s: %v", name, err)
		}
	}
}
