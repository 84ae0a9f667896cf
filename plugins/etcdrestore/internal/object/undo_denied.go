package object

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/kube/undo"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// lockedOutAdvice returns the advice for an administrator whose ClusterRoleBinding was deleted. The command has none of
// the user's connection flags, because these would override the kubeconfig.
func (o *UndoOptions) lockedOutAdvice() string {
	command := strings.TrimSuffix(o.command(o.Revision), o.Connection()) + " --kubeconfig " + nodesetup.SuperAdminConfig
	if o.Yes {
		command += " --yes"
	}
	return "if the administrators are locked out, use kubeadm's super-admin.conf, which is on the first control-plane node: " + command
}

// explainForbidden adds a hint to the error of a forbidden request. It leaves other errors unchanged.
func (o *UndoOptions) explainForbidden(err error) error {
	if apierrors.IsForbidden(err) {
		return output.WithHint(fmt.Errorf("the API server denies this user access (403 Forbidden): %w", err), "%s", o.lockedOutAdvice())
	}
	return err
}

// isDenied reports whether an item has failed because the user may not read its object.
func isDenied(i *undo.Item) bool {
	return i.Action == undo.Fail && errors.Is(i.Cause, os.ErrPermission)
}

// denied returns the objects that the user may not read.
func (r *undoReport) denied() []undoFact {
	return slices.DeleteFunc(slices.Clone(r.Objects), func(f undoFact) bool { return !f.denied })
}

// printDenied prints one entry for all objects that the user may not read, because most of them may be intact.
func (r *undoReport) printDenied(p *output.Page) {
	denied := r.denied()
	if len(denied) == 0 {
		return
	}

	var resources counter
	for _, f := range denied {
		resources.add(f.Resource)
	}

	p.Section("")
	p.Fold("x ", "  ", few(resources.numbers()))
	p.Fold("    ", "    ", "not compared with the cluster: "+denied[0].Reason)
	if r.moment != nil && r.moment.Missing > 0 {
		p.Fold("    ", "    ", "etcd's history shows the deletion of "+output.Count(r.moment.Missing, "selected object"))
	}
}
