package a

import (
	"os"
	"testing"

	"example.com/m/control"
)

func TestMain(m *testing.M) {
	if control.Action("TestMain") == "exit" {
		os.Exit(0)
	}
	code := m.Run()
	if control.Action("TestMain") == "fail" {
		code = 1
	}
	os.Exit(code)
}

func TestFirst(t *testing.T) { control.Act(t) }

func TestSecond(t *testing.T) { control.Act(t) }

func TestThird(t *testing.T) {
	control.Act(t)
	t.Run("inner", control.Act)
}
