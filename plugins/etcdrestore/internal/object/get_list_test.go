package object

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

func newListPrinter(t *testing.T, form string, out io.Writer) *listPrinter {
	o := &GetOptions{print: genericclioptions.NewPrintFlags("").WithDefaultOutput(form)}
	o.Form = form
	o.streams.Out = out
	var err error
	o.printer, err = o.print.ToPrinter()
	kit.Must(t, err)
	return &listPrinter{GetOptions: o}
}

// awkward returns an object whose last value is one of those that YAML or JSON treat specially.
func awkward(n int) *unstructured.Unstructured {
	values := []any{
		"text\n\n", strings.Repeat("long words ", 30), `"{[,:\`, "\u00a0\u009b<😀\U000e0001", "yes", "",
		map[string]any{},
		[]any{[]any{}, nil},
		int64(1) << 60, 1.5e300, -0.5,
	}
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Thing", "z": values[n%len(values)],
		"metadata": map[string]any{"name": fmt.Sprint("n", n), "managedFields": []any{map[string]any{"manager": "m"}}},
	}}
}

// TestListInBatches checks that a list has the same bytes as from kubectl's printers, which take it in one piece.
func TestListInBatches(t *testing.T) {
	t.Parallel()
	for _, form := range []string{"json", "yaml", "name"} {
		for _, count := range []int{0, 1, 2, 3, 4, 40} {
			var got, want bytes.Buffer
			list := newListPrinter(t, form, &got)
			whole := newListPrinter(t, strings.Replace(form, "yaml", "json", 1), nil)
			for n := range count {
				kit.Must(t, list.add(t.Context(), awkward(n), batchBytes/2))
				whole.batch = append(whole.batch, *awkward(n))
				if len(list.batch) > 2 {
					t.Fatalf("%s: %d objects are in memory", form, len(list.batch))
				}
			}
			kit.Must(t, list.end(t.Context(), nil), whole.printer.PrintObj(whole.take(), &want))

			text := output.CleanJSON(want.Bytes())
			if form == "yaml" {
				var converted bytes.Buffer
				kit.Must(t, cli.WriteYAML(&converted, want.Bytes()))
				text = converted.Bytes()
			}
			if got.String() != string(text) {
				t.Errorf("%s of %d objects:\n%s\nwant\n%s", form, count, &got, text)
			}
		}
	}
}

// TestIncompleteList checks that no parser accepts the output after a failure.
func TestIncompleteList(t *testing.T) {
	t.Parallel()
	for _, form := range []string{"json", "yaml", "name"} {
		for count := 1; count < 14; count++ {
			var out bytes.Buffer
			list := newListPrinter(t, form, &out)
			for n := range count {
				kit.Must(t, list.add(t.Context(), awkward(n), batchBytes))
			}
			if err := list.end(t.Context(), io.ErrUnexpectedEOF); !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("%s: %v", form, err)
			}
			if _, err := yaml.YAMLToJSON(out.Bytes()); err == nil && out.Len() > 0 {
				t.Errorf("%s looks complete:\n%s", form, &out)
			}
		}
	}
}

// cancelingWriter ends a context at its first write.
type cancelingWriter struct {
	cancel  func()
	written int
}

func (w *cancelingWriter) Write(p []byte) (int, error) {
	w.cancel()
	w.written += len(p)
	return len(p), nil
}

// TestInterruptDeepObject checks that Ctrl-C stops the output in the middle of one object.
func TestInterruptDeepObject(t *testing.T) {
	t.Parallel()
	o := awkward(0)
	for range 9000 {
		o.Object["z"] = map[string]any{"a": o.Object["z"]}
	}
	for _, form := range []string{"json", "yaml"} {
		ctx, cancel := context.WithCancel(t.Context())
		out := &cancelingWriter{cancel: cancel}
		if err := newListPrinter(t, form, out).show(ctx, out, o); !errors.Is(err, context.Canceled) || out.written > 1<<20 {
			t.Errorf("%s: %v after %d bytes", form, err, out.written)
		}
	}
}
