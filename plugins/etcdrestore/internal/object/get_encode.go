package object

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"io"

	"go.yaml.in/yaml/v2"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/cli-runtime/pkg/printers"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// show prints an object in the requested format. JSON and YAML contain no control characters of a terminal; templates
// are printed unchanged.
//
// The indentation of a deeply nested object can be thousands of times larger than the object, so JSON and YAML are
// written while they are indented. kubectl's printers would keep the whole text in memory.
func (o *GetOptions) show(ctx context.Context, w io.Writer, object runtime.Object) error {
	encode := map[cli.Format]func(*bufio.Writer, []byte) error{cli.JSON: writeJSON, cli.YAML: writeYAML}[cli.Format(o.Form)]
	if encode == nil {
		return o.printer.PrintObj(object, w)
	}

	var printer printers.ResourcePrinter = printers.ResourcePrinterFunc(func(object runtime.Object, w io.Writer) error {
		compact, err := json.Marshal(object)
		if err != nil {
			return err
		}
		out := bufio.NewWriterSize(interruptible{ctx, w}, 64<<10)
		err = encode(out, compact)
		if failed := out.Flush(); failed != nil { // the YAML encoder reduces this error to its text
			return failed
		}
		return err
	})

	if !o.print.JSONYamlPrintFlags.ShowManagedFields {
		printer = &printers.OmitManagedFieldsPrinter{Delegate: printer}
	}
	return printer.PrintObj(object, w)
}

// interruptible is a writer that fails once its context has ended.
type interruptible struct {
	ctx context.Context
	out io.Writer
}

func (w interruptible) Write(p []byte) (int, error) {
	if err := w.ctx.Err(); err != nil {
		return 0, err
	}
	return w.out.Write(p)
}

// writeYAML writes JSON as YAML, with the same result as cli.WriteYAML.
func writeYAML(w *bufio.Writer, compact []byte) error {
	var value any
	if err := yaml.Unmarshal(output.JSONForYAML(compact), &value); err != nil {
		return err
	}
	encoder := yaml.NewEncoder(w)
	if err := encoder.Encode(value); err != nil {
		return err
	}
	return encoder.Close()
}

// writeJSON writes JSON without spaces in the layout of kubectl.
func writeJSON(w *bufio.Writer, compact []byte) error {
	const step = "    "
	margin := []byte("\n")
	for rest := output.CleanJSON(compact); len(rest) > 0; {
		token := rest[:tokenLength(rest)]
		rest = rest[len(token):]

		var before, after []byte
		switch string(token) {
		case "{", "[":
			margin = append(margin, step...)
			after = margin
		case "}", "]":
			margin = margin[:len(margin)-len(step)]
			before = margin
		case ",":
			after = margin
		case ":":
			after = []byte(" ")
		}

		for _, part := range [][]byte{before, token, after} {
			if _, err := w.Write(part); err != nil {
				return err
			}
		}
	}
	return w.WriteByte('\n')
}

// tokenLength returns the length of the string or the empty map or list at the beginning of valid JSON, or else 1.
func tokenLength(text []byte) int {
	if bytes.HasPrefix(text, []byte("{}")) || bytes.HasPrefix(text, []byte("[]")) {
		return 2
	}
	if text[0] != '"' {
		return 1
	}

	end := 1
	for text[end] != '"' {
		if text[end] == '\\' {
			end++
		}
		end++
	}
	return end + 1
}
