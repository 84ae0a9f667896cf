package command

import (
	"strings"

	"github.com/spf13/pflag"
)

// EndpointsVar adds a flag for the client URLs of etcd to fs. It accepts any text, also quotes and brackets around
// the URLs, which etcdclient.ParseEndpoints removes.
func EndpointsVar(fs *pflag.FlagSet, p *[]string, name string, value []string, usage string) {
	*p = value
	fs.Var(&endpoints{list: p}, name, usage)
}

type endpoints struct {
	list  *[]string
	given bool // the list no longer has the default
}

// Set adds endpoints to those that were given before.
func (e *endpoints) Set(text string) error {
	if !e.given {
		*e.list = nil
		e.given = true
	}
	*e.list = append(*e.list, text)
	return nil
}

// Type returns the type that help texts name.
func (*endpoints) Type() string { return "stringSlice" }

// String returns the default for help texts.
func (e *endpoints) String() string {
	if len(*e.list) == 0 {
		return ""
	}
	return "[" + strings.Join(*e.list, ",") + "]"
}

// Append adds one endpoint.
func (e *endpoints) Append(text string) error { return e.Set(text) }

// Replace replaces all endpoints.
func (e *endpoints) Replace(list []string) error {
	*e.list = list
	return nil
}

// GetSlice returns all endpoints.
func (e *endpoints) GetSlice() []string { return *e.list }
