package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/pflag"
	"sigs.k8s.io/yaml"

	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// Format is an output format of kubectl's flag --output. It implements pflag.Value.
type Format string

// The output formats.
const (
	Text Format = "" // for people
	JSON Format = "json"
	YAML Format = "yaml"
)

// Formats returns the formats that have a name, for help texts and completion.
func Formats() []string { return []string{string(JSON), string(YAML)} }

func (f *Format) String() string { return string(*f) }

// Type returns the name of the value in help texts.
func (f *Format) Type() string { return "format" }

// Set implements pflag.Value.
func (f *Format) Set(s string) error { return output.Choose(f, s, Formats()) }

// apiVersion is the version of all JSON and YAML output. Fields may be added, but no field is removed
// or changes its meaning.
const apiVersion = "etcd-restore/v1"

// TypeMeta identifies the type of an object, as in Kubernetes.
type TypeMeta struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
}

// Kind returns the TypeMeta of an object of this kind.
func Kind(kind string) TypeMeta { return TypeMeta{apiVersion, kind} }

// Object is the result of a command.
type Object interface {
	// Words returns the result as text for the user, in lines of at most 80 columns.
	Words() string
}

// Print writes a result in the requested format.
func (o *Options) Print(w io.Writer, result Object) error {
	if o.Format != JSON && o.Format != YAML {
		output.Publish(w, result)
		_, err := io.WriteString(output.Words(w), result.Words())
		return err
	}

	text, err := output.Marshal(w, result)
	if err != nil {
		return err
	}
	w = output.Data(w)
	if o.Format == YAML {
		return WriteYAML(w, text)
	}

	var indented bytes.Buffer
	if err := json.Indent(&indented, text, "", "    "); err != nil { // as kubectl does
		return err
	}
	_, err = w.Write(append(output.CleanJSON(indented.Bytes()), '\n'))
	return err
}

// Show prints a result as a message, such as a plan before its confirmation.
func Show(streams Streams, result Object) {
	output.Publish(streams.ErrOut, result)
	fmt.Fprintln(streams.ErrOut, result.Words())
}

// WriteYAML writes JSON as YAML.
func WriteYAML(w io.Writer, text []byte) error {
	text, err := yaml.JSONToYAML(output.JSONForYAML(text))
	if err != nil {
		return err
	}
	_, err = w.Write(text)
	return err
}

// FormFlag is the flag -o of commands that have additional formats. It sets Format immediately, because
// Format also applies to errors in later arguments.
type FormFlag struct {
	Form   *string
	Format *Format
}

var _ pflag.Value = FormFlag{}

// Set implements pflag.Value.
func (f FormFlag) Set(s string) error {
	*f.Form = s
	*f.Format = Text
	if s == string(JSON) || s == string(YAML) {
		*f.Format = Format(s)
	}
	return nil
}

func (f FormFlag) String() string {
	if f.Form == nil { // pflag calls String on a zero value
		return ""
	}
	return *f.Form
}

// Type implements pflag.Value.
func (f FormFlag) Type() string { return "string" }

// ErrReport is returned if the work is done, but its report could not be printed.
var ErrReport = errors.New("the report could not be written")

// PrintDone prints the result of a command that has changed something. If that fails, the error
// contains done, so that the user knows that the work is done.
func (o *Options) PrintDone(streams Streams, done string, result Object) error {
	if err := o.Print(streams.Out, result); err != nil {
		return output.WithHint(fmt.Errorf("%s, but %w: %w", done, ErrReport, err), "check the state before you run the command again")
	}
	return nil
}
