package etcdrestore_test

import (
	"context"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/journal"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeserver"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore"
)

// recorder is a node that gives each command line to the real command, which parses it and does not run.
type recorder struct {
	transport.Node
	t    *testing.T
	args []string // of the last command
}

func (r *recorder) Name() string { return "cp1" }

func (r *recorder) Run(_ context.Context, c transport.Command) error {
	r.parse(c.Args)
	if c.Args[1] == "request" {
		r.accept(c)
	}
	if c.Stdout != nil {
		fmt.Fprintln(c.Stdout, `{"absent": "it ends node follow"}`)
	}
	return nil
}

// accept gives a simple request to its handler, which decodes it.
func (r *recorder) accept(c transport.Command) {
	r.t.Helper()
	input := []byte(strings.Join(c.Args[3:], ""))
	if string(input) == "-" {
		input, _ = io.ReadAll(c.Stdin) // it is in memory
	}
	if _, err := (nodeserver.Server{}).Accept(c.Args[2], input); err != nil {
		r.t.Errorf("%q: %v", c.Args, err)
	}
}

func (r *recorder) Leave(ctx context.Context, j transport.Job) error {
	return transport.Detach(ctx, r, j)
}

func (r *recorder) parse(args []string) {
	r.t.Helper()
	r.args = args
	cmd, rest, err := etcdrestore.NewRoot(etcdrestore.Streams{Out: io.Discard, ErrOut: io.Discard}).Find(args)
	if err == nil {
		err = cmd.ParseFlags(rest)
	}
	if err == nil {
		err = cmd.ValidateArgs(cmd.Flags().Args())
	}
	if err != nil || cmd.HasSubCommands() || !cmd.Runnable() {
		r.t.Errorf("%q reaches the command %q: %v", args, cmd.CommandPath(), err)
	}
}

// example returns a value of a type in which no exported field is zero.
func example(t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	if t == reflect.TypeFor[journal.Signal]() {
		return reflect.ValueOf(journal.Go)
	}
	if t == reflect.TypeFor[decision.Action]() {
		return reflect.ValueOf(decision.Restart{Component: "x"})
	}
	switch t.Kind() {
	case reflect.String:
		v.SetString("x")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int64:
		v.SetInt(7)
	case reflect.Slice:
		v.Set(reflect.Append(v, example(t.Elem())))
	case reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
	case reflect.Func:
		v.Set(reflect.MakeFunc(t, func([]reflect.Value) []reflect.Value { return nil }))
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				value.Set(example(field.Type))
			}
		}
	}
	return v
}

// request calls a method of nodeapi.Client with examples, and returns its results as text.
func request(ctx context.Context, n transport.Node, method reflect.Method) (results string) {
	in := []reflect.Value{reflect.ValueOf(nodeapi.On(n)), reflect.ValueOf(ctx)}
	for i := len(in); i < method.Type.NumIn(); i++ {
		in = append(in, example(method.Type.In(i)))
	}
	for _, v := range method.Func.Call(in) {
		if v.Kind() != reflect.Func {
			results += fmt.Sprintf("%+v\n", v)
		}
	}
	return results
}

// TestRequests gives each request and each job of package nodeapi to the command that receives it.
func TestRequests(t *testing.T) {
	t.Parallel()
	for method := range reflect.TypeFor[nodeapi.Client]().Methods() {
		t.Run(method.Name, func(t *testing.T) {
			r := &recorder{t: t}
			if request(t.Context(), r, method); r.args == nil {
				t.Error("it has sent nothing")
			}
		})
	}
	type job interface {
		Job(name string) transport.Job
	}
	for _, j := range []job{nodeapi.Restore{}, nodeapi.Resume{}, nodeapi.Rollback{}, nodeapi.Rejoin{}, nodeapi.Rebuild{}, nodeapi.Join{}} {
		kind := reflect.TypeOf(j)
		t.Run(kind.Name()+" job", func(t *testing.T) {
			all := example(kind).Interface().(job).Job("name").Args
			(&recorder{t: t}).parse(all)
			for field := range kind.Fields() {
				without := example(kind)
				without.FieldByIndex(field.Index).SetZero()
				if slices.Equal(without.Interface().(job).Job("name").Args, all) {
					t.Errorf("%s is not in %q", field.Name, all)
				}
			}
		})
	}
}
