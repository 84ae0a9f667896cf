package object

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
	"github.com/etcd-restore/etcd-restore/plugins/internal/exitcode"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// errPlainKey is returned if a command that needs a Kubernetes object gets a plain key.
var errPlainKey = errors.New("is not a Kubernetes object")

// errPlain returns the error for an argument that selects plain keys. why states the command's requirement.
func errPlain(arg, why string) error {
	return exitcode.Usage(fmt.Errorf("%s %w, and %s", notation.EscapedName(arg), errPlainKey, why))
}

// refusePlain returns the error for a plain key, or a prefix of such keys, with the command that shows them.
func (c catalog) refusePlain(arg string, plain choice, why string) error {
	if plain.entry != nil {
		return output.WithHint(errPlain(arg, why), "print its value: %s", hint.Plugin("get", c.snapshot, arg))
	}
	return output.WithHint(errPlain(arg, why), "list such keys: %s", hint.Plugin("ls", c.snapshot, arg))
}

// suggestKeyUndo adds to err the command that finds and restores the plain keys of a choice.
func suggestKeyUndo(err error, source string, plain choice) error {
	key := plain.key
	isDirectory := plain.entry == nil && strings.HasSuffix(key, "/")
	isPrefix := key == "" || isDirectory
	if first := plain.resource.Resource; key == "" && first != "" && !strings.HasPrefix(first, "(") { // ls calls the remaining keys (other)
		key = first + "/" + plain.below
	}
	return output.WithHint(err, "to restore deleted keys of other programs, add etcdctl's connection flags to this command: %s",
		hint.SnapshotX("undo", source).Shell(notation.KeyArgument(key)).When(isPrefix, "prefix"))
}

// refuseKeys returns the error of undo for plain keys.
func (o *UndoOptions) refuseKeys(arg string, plain choice) error {
	return suggestKeyUndo(errPlain(arg, "undo writes through the API server"), cmp.Or(o.typedSource, o.Snapshot), plain)
}

// checkNotPlain refuses arguments that can only be prefixes of plain keys. It needs no snapshot, which an archive would
// refuse after the deletion of most keys.
func (o *UndoOptions) checkNotPlain() error {
	objects := strings.TrimSuffix(cmp.Or(o.Prefix, kubeobject.DefaultPrefix), "/") + "/"
	for _, arg := range o.Chosen {
		isPrefix := strings.HasPrefix(arg, "/") && strings.HasSuffix(arg, "/")
		if isPrefix && !strings.HasPrefix(arg, objects) {
			return o.refuseKeys(arg, choice{plain: true, key: notation.Unescaped(arg)})
		}
	}
	return nil
}

// plainBelow returns the choice for an argument that ends with a slash, if it is a prefix of plain keys.
func (c catalog) plainBelow(arg string) (below choice, found bool) {
	if len(c.indexes) == 0 || !strings.HasSuffix(arg, "/") {
		return below, false
	}
	for _, prefix := range spellings(arg) {
		p := kubeobject.NewLayout(c.indexes[0].Prefix).Path(prefix)
		if objects, plain := c.contents(p.Resource); p.Foreign && p.Resource.Resource != "" && plain && !objects {
			return choice{resource: p.Resource, plain: true, below: p.Name}, true
		}
	}
	return below, false
}
