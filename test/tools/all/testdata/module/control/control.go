// Package control lets the tests of test/cmd/all decide what the tests of this module do.
package control

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

func file(name string) string { return filepath.Join(os.Getenv("CONTROL"), name) }

// Action returns what a test is to do, or "" if it is to pass.
func Action(test string) string {
	action, _ := os.ReadFile(file(filepath.Base(test)))
	return string(action)
}

// Act records that a test runs, and performs its action.
func Act(t *testing.T) {
	ran, err := os.OpenFile(file("ran"), os.O_WRONLY|os.O_APPEND, 0)
	must(t, err)
	defer ran.Close()
	fmt.Fprintln(ran, t.Name())
	switch Action(t.Name()) {
	case "fail":
		t.Error("it was told to fail")
		must(t, os.WriteFile(filepath.Join(os.Getenv("TEST_FAILURES"), "case"), nil, 0o600))
	case "skip":
		t.Skip()
	case "write":
		must(t, os.WriteFile("written", nil, 0o600))
	case "hang":
		child := exec.Command("sleep", "600")
		child.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		must(t, child.Start())
		t.Log("hanging:", os.Getpid(), child.Process.Pid)
		time.Sleep(10 * time.Minute)
	}
}

func must(t *testing.T, err error) {
	if err != nil {
		t.Fatal(err)
	}
}
