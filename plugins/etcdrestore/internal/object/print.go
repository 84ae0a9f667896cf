package object

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	template "github.com/DataDog/datadog-agent/pkg/template/text"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/printers"

	"github.com/etcd-restore/etcd-restore/pkg/base/bounded"
)

// printerOf returns the same printer as f.ToPrinter, but with another engine for Go templates. The engine
// of kubectl can call any method by name, so the linker would have to keep all methods in the binary. JSON
// data has no methods.
func printerOf(f *genericclioptions.PrintFlags) (printers.ResourcePrinter, error) {
	form := *f.OutputFormat
	flags := f.TemplatePrinterFlags
	if *flags.TemplateArgument != "" && !f.OutputFlagSpecified() {
		form = "go-template"
	}

	for _, toPrinter := range []func(form string) (printers.ResourcePrinter, error){
		f.JSONYamlPrintFlags.ToPrinter, f.NamePrintFlags.ToPrinter, flags.JSONPathPrintFlags.ToPrinter,
	} {
		if p, err := toPrinter(form); !genericclioptions.IsNoCompatiblePrinterError(err) {
			return p, err
		}
	}

	source := *flags.TemplateArgument
	if source == "" {
		form, source, _ = strings.Cut(form, "=")
	}
	switch {
	case !slices.Contains(flags.GoTemplatePrintFlags.AllowedFormats(), form):
		return nil, genericclioptions.NoCompatiblePrinterError{OutputFormat: f.OutputFormat, AllowedFormats: f.AllowedFormats()}
	case source == "":
		return nil, errors.New("template format specified but no template given")
	case strings.HasSuffix(form, "file"):
		read, err := bounded.ReadFile(source, bounded.File)
		if err != nil {
			return nil, fmt.Errorf("the template: %w", err)
		}
		source = string(read)
	}
	return newTemplate(source, *flags.AllowMissingKeys)
}

func newTemplate(source string, missingKeys bool) (printers.ResourcePrinter, error) {
	t, err := template.New("output").Funcs(template.FuncMap{"exists": exists, "base64decode": decode}).Parse(source)
	if err != nil {
		return nil, err
	}
	if !missingKeys {
		t.Option("missingkey=error")
	}

	return printers.ResourcePrinterFunc(func(o runtime.Object, w io.Writer) error {
		text, err := json.Marshal(o)
		if err != nil {
			return err
		}
		object := map[string]any{}
		if err := json.Unmarshal(text, &object); err != nil {
			return err
		}
		return t.Execute(w, object)
	}), nil
}

// exists reports to a template whether value has an element at this path of keys and indexes.
func exists(value any, path ...any) bool {
	for _, at := range path {
		switch v := value.(type) {
		case map[string]any:
			key, _ := at.(string)
			value = v[key]
		case []any:
			i, is := at.(int)
			if !is || i < 0 || i >= len(v) {
				return false
			}
			value = v[i]
		default:
			return false
		}
	}
	return value != nil
}

func decode(text string) (string, error) {
	plain, err := base64.StdEncoding.DecodeString(text)
	return string(plain), err
}
