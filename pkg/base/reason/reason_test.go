package reason

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"regexp"
	"slices"
	"testing"
)

var (
	errLocked  = New(RunLocked, "locked")
	errDamaged = New(RunDamaged, "damaged")
)

func TestAll(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		err  error
		want []Code
	}{
		"no error":            {nil, nil},
		"no reason":           {errors.New("x"), []Code{Other}},
		"outermost first":     {With(fmt.Errorf("%w: %w", errLocked, errDamaged), Usage), []Code{Usage, RunLocked, RunDamaged}},
		"twice":               {errors.Join(errLocked, errLocked), []Code{RunLocked}},
		"default":             {Default(errors.New("x"), Usage), []Code{Usage}},
		"no need for default": {Default(errLocked, Usage), []Code{RunLocked}},
		"received":            {fmt.Errorf("cp1: %w", Received(Preflight, []Code{"of-a-later-version"}, "")), []Code{Preflight, "of-a-later-version"}},
	} {
		if got := All(tc.err); !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestReceived(t *testing.T) {
	t.Parallel()
	err := fmt.Errorf("cp1: %w", Received(Preflight, []Code{RunLocked}, "any text"))
	if !errors.Is(err, errLocked) || errors.Is(err, errDamaged) {
		t.Errorf("errors.Is must only find the sentinels of %q", All(err))
	}
	if IsLocal(err, errLocked) || !IsLocal(errors.Join(err, errLocked), errLocked) {
		t.Error("IsLocal must only find the sentinels of this process")
	}
	if Received(Other, nil, "any text") != nil {
		t.Error("an error without a reason must not get one")
	}
}

func TestStored(t *testing.T) {
	t.Parallel()
	const old = "the restore was given up by another node: cp1"
	for stored, want := range map[StoredError]bool{
		Stored(AbortedByPeer, "reworded"): true,
		Stored("", old):                   true,
		Stored(Other, old):                false,
		Stored("", ""):                    false,
	} {
		if got := stored.Is(RunDamaged, AbortedByPeer); got != want {
			t.Errorf("%+v: got %t, want %t", stored, got, want)
		}
	}
}

func TestOfRequest(t *testing.T) {
	t.Parallel()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	listener.Close()
	_, refused := net.Dial("tcp", listener.Addr().String())
	for name, tc := range map[string]struct {
		err  error
		want Code
	}{
		"no error":             {nil, ""},
		"nothing listens":      {With(refused, EtcdUnreachable), NoAnswer},
		"timeout":              {fmt.Errorf("status: %w", context.DeadlineExceeded), NoAnswer},
		"text of gRPC":         {Relayed(errors.New("error reading server preface: EOF")), NoAnswer},
		"other text of gRPC":   {Relayed(errors.New("bad certificate")), Other},
		"words in a file name": {With(&fs.PathError{Op: "open", Path: "/refused/timeout.crt", Err: fs.ErrPermission}, EtcdCertificate), EtcdCertificate},
	} {
		if got := OfRequest(tc.err); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestLabel(t *testing.T) {
	t.Parallel()
	for code, want := range map[Code]Code{StoreDenied: StoreDenied, Other: ""} {
		const text = "[::1]:9000: no"
		if got, rest := CutLabel(Label(code, text)); got != want || rest != text {
			t.Errorf("%s: got %q and %q, want %q and %q", code, got, rest, want, text)
		}
	}
}

// The manual lists every code, with the meaning from its comment.
func TestManual(t *testing.T) {
	t.Parallel()
	list := func(file, pattern string) (all []string) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, row := range regexp.MustCompile(pattern).FindAllSubmatch(text, -1) {
			all = append(all, fmt.Sprintf("%s: %s", row[1], row[2]))
		}
		return all
	}
	declared := list("codes.go", `Code = "(.*?)" *(?:// )?(.*)`)
	described := list("../../../docs/json.md", "(?m)^\\| `([a-z-]+)` \\| (.*) \\|$")
	if len(declared) == 0 {
		t.Fatal("codes.go declares no codes")
	}
	for _, code := range declared {
		if !slices.Contains(described, code) {
			t.Errorf("docs/json.md lacks %s", code)
		}
	}
	for _, code := range described {
		if !slices.Contains(declared, code) {
			t.Errorf("codes.go lacks %s", code)
		}
	}
}
