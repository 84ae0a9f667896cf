package transport

import (
	"bufio"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeprogram"
)

// Delivery is the way of the program to one node.
type Delivery struct {
	Node string
	// Choose returns the build for the output of uname -m, which is "" in a pod that cannot determine it.
	Choose func(machine string) (*nodeprogram.Build, error)
	// Session runs HostScript or PodScript once.
	Session func(stdin io.Reader, stdout io.Writer) error
	// Progress may be nil. When the copy ends, complete or not, it is called with the size 0.
	Progress Progress

	arrived    int64    // the highest offset that the node has reported
	unwritable []string // directories on a host in which a copy has failed
}

var (
	errDamaged   = errors.New("it arrived damaged")
	errUnwritten = errors.New("it could not be written")
)

// Run copies the program unless the node has it, and returns its path there.
func (d *Delivery) Run(ctx context.Context) (path string, err error) {
	defer d.report(0, 0)
	err = Bridge(ctx, d.Node, func(advanced func()) (err error) {
		if path, err = d.attempt(advanced); errors.Is(err, errDamaged) { // as after a power failure; the script has removed the part
			d.arrived = 0
			path, err = d.attempt(advanced)
		}
		for errors.Is(err, errUnwritten) {
			d.arrived = 0
			path, err = d.attempt(advanced)
		}
		return err
	})
	return path, err
}

func (d *Delivery) report(done, size int64) {
	if d.Progress != nil {
		d.Progress.Sent(d.Node, done, size)
	}
}

func (d *Delivery) attempt(advanced func()) (string, error) {
	stdin, toScript := io.Pipe()
	fromScript, stdout := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		ended <- d.Session(stdin, stdout)
		_ = stdin.Close()
		_ = stdout.Close()
	}()

	talk := &dialog{Delivery: d, script: toScript, advanced: advanced}
	path, err := talk.follow(fromScript)
	_ = toScript.Close()
	talk.sending.Wait()
	_, _ = io.Copy(io.Discard, fromScript)
	failure := <-ended

	if err != nil {
		return "", fmt.Errorf("%s: %w", d.Node, err)
	}
	if failure == nil && path == "" { // the end of a broken stream can look like a success
		return "", fmt.Errorf("%s: %w: the copy of the program was cut off", d.Node, ErrConnection)
	}
	return path, failure
}

// dialog is the workstation's side of a session. It ignores errors of writing, because the session returns their cause.
type dialog struct {
	*Delivery
	script   io.WriteCloser
	advanced func()
	build    *nodeprogram.Build
	stream   []byte
	sending  sync.WaitGroup
}

// plainPath matches paths that no shell interprets.
var plainPath = regexp.MustCompile(`^/[\w./+@:-]+$`)

// follow answers the script. It returns "" if the script ends without the program.
func (d *dialog) follow(script io.Reader) (path string, err error) {
	for lines := bufio.NewScanner(script); err == nil && lines.Scan(); {
		line, ours := strings.CutPrefix(lines.Text(), linePrefix)
		word, value, _ := strings.Cut(line, " ")
		offset, notNumber := strconv.ParseUint(value, 10, 63)
		switch {
		case !ours:
		case word == "machine":
			if d.build, err = d.Choose(value); err == nil {
				room := d.build.Size * 3 / 2 // with the compressed stream
				fmt.Fprintln(d.script, d.build.SHA256, room, strings.Join(d.unwritable, " "))
			}
		case word == "missing" && d.build != nil:
			err = d.offer(value)
		case word == "have" && notNumber == nil:
			d.send(int64(offset))
		case word == "there" && plainPath.MatchString(value):
			return value, nil
		case word == "unwritten" && len(d.unwritable) <= len(SparePlaces()):
			d.unwritable = append(d.unwritable, value)
			err = errUnwritten
		case word == "short":
			return "", nil
		case word == "damaged":
			err = hint.New(fmt.Errorf("%w: %w", ErrProgram, errDamaged), "run it again")
		default:
			err = fmt.Errorf("%w: it answered %.100q", ErrProgram, line)
		}
	}
	return "", err
}

// offer announces the stream in an encoding.
func (d *dialog) offer(encoding string) (err error) {
	if d.stream, err = d.build.Stream(nodeprogram.Encoding(encoding)); err == nil {
		sum := sha256.Sum256(d.stream)
		fmt.Fprintf(d.script, "%x %d\n", sum[:8], len(d.stream))
	}
	return err
}

// send starts to write the stream from an offset, and then ends the input. The script may answer before it has read all.
func (d *dialog) send(offset int64) {
	size := int64(len(d.stream))
	offset = min(offset, size)
	if offset > d.arrived {
		d.arrived = offset
		d.advanced()
	}

	rest := d.stream[offset:]
	d.sending.Go(func() {
		defer d.script.Close()
		for chunk := range slices.Chunk(rest, 64<<10) {
			if _, err := d.script.Write(chunk); err != nil {
				return
			}
			offset += int64(len(chunk))
			d.report(offset, size)
		}
	})
}
