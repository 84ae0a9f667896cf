package object

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/printers"

	"github.com/etcd-restore/etcd-restore/test/support/kit"
)

// TestPrinterOf checks that printerOf prints the same as kubectl for every format, and fails if kubectl fails. It does
// not compare the error messages.
func TestPrinterOf(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "template")
	kit.Must(t, os.WriteFile(file, []byte(`from a file: {{.kind}}`), 0o600))
	object := &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Secret", "metadata": map[string]any{"name": "x", "generation": int64(12345678)},
		"data": map[string]any{"a": "aGVsbG8=", "b": "%"}, "items": []any{"one", 2.5, nil},
	}}
	output := func(printerOf func(*genericclioptions.PrintFlags) (printers.ResourcePrinter, error), args []string) (string, bool) {
		flags, cmd := genericclioptions.NewPrintFlags(""), &cobra.Command{}
		flags.AddFlags(cmd)
		kit.Must(t, cmd.ParseFlags(args))
		printer, err := printerOf(flags)
		if err != nil {
			return "", false
		}
		var out bytes.Buffer
		if err := printer.PrintObj(object, &out); err != nil {
			return "", false // kubectl may print more or less before the error
		}
		return out.String(), true
	}
	for _, args := range [][]string{
		{"-o", "json"},
		{"-o", "yaml"},
		{"-o", "name"},
		{"-o", "jsonpath={.kind}"},
		{"-o", "jsonpath", "--template", "{.kind}"},
		{"-o", "go-template={{.metadata.generation}} {{range .items}}{{.}},{{end}}"},
		{"-o", "template={{.data}}"},
		{"-o", "go-template", "--template", "{{.kind}}"},
		{"--template", "{{.kind}}"},
		{"-o", "json", "--template", "{{.kind}}"},
		{"-o", "go-template-file=" + file},
		{"-o", "templatefile", "--template", file},
		{"-o", "go-template-file=/nowhere"},
		{"-o", "go-template={{base64decode .data.a}}"},
		{"-o", "go-template={{base64decode .data.b}}"},
		{"-o", `go-template={{exists . "data" "a"}} {{exists . "data" "c"}} {{exists . "items" 1}} {{exists . "items" 2}} {{exists . "items" 3}} {{exists . "kind" "x"}} {{exists . "items" "x"}}`},
		{"-o", "go-template={{.gone}}"},
		{"-o", "go-template={{.gone}}", "--allow-missing-template-keys=false"},
		{"-o", "go-template={{.kind"},
		{"-o", "go-template="},
		{"-o", "go-template"},
		{"-o", "go-template=x", "--template", "y"},
		{"-o", "table"},
		{},
	} {
		want, printed := output((*genericclioptions.PrintFlags).ToPrinter, args)
		if got, ok := output(printerOf, args); got != want || ok != printed {
			t.Errorf("%q: %q, %v; kubectl prints %q, %v", args, got, ok, want, printed)
		}
	}
}
