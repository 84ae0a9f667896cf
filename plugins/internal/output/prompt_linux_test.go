package output_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// terminal returns a pseudoterminal, and the file through which the test acts as its user.
func terminal(t *testing.T) (tty, person *os.File) {
	t.Helper()
	person, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { person.Close() })
	number, err := unix.IoctlGetInt(int(person.Fd()), unix.TIOCGPTN)
	if err == nil {
		err = unix.IoctlSetPointerInt(int(person.Fd()), unix.TIOCSPTLCK, 0)
	}
	if err == nil {
		tty, err = os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { tty.Close() })
	return tty, person
}

// TestConfirm checks that only text typed after the question counts as an answer.
func TestConfirm(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		before, after string
		want          error
	}{
		"yes":                      {"", "yes\n", nil},
		"y":                        {"", "Y\n", nil},
		"nothing":                  {"", "\n", output.ErrDeclined},
		"no":                       {"", "n\n", output.ErrDeclined},
		"yes, before the question": {"y\n", "n\n", output.ErrDeclined},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tty, person := terminal(t)
			fmt.Fprint(person, tc.before)
			ended := make(chan error, 1)
			go func() {
				ended <- output.Confirm(t.Context(), output.Streams{In: tty, Out: tty, ErrOut: tty}, "Go on?")
			}()
			_ = person.SetReadDeadline(time.Now().Add(time.Minute))
			var said []byte
			for text := make([]byte, 100); !bytes.Contains(said, []byte("[y/N]")); {
				n, err := person.Read(text)
				if err != nil {
					t.Fatalf("%v after %q", err, said)
				}
				said = append(said, text[:n]...)
			}
			fmt.Fprint(person, tc.after)
			if err := <-ended; !errors.Is(err, tc.want) {
				t.Errorf("got %v, want %v", err, tc.want)
			}
		})
	}
}

func TestNobodyToAsk(t *testing.T) {
	t.Parallel()
	err := output.Confirm(t.Context(), output.Streams{In: &bytes.Buffer{}, ErrOut: &bytes.Buffer{}}, "Go on?")
	if !errors.Is(err, output.ErrNoTerminal) {
		t.Errorf("got %v", err)
	}
}
