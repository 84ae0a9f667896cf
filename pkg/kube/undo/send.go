package undo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"

	"github.com/etcd-restore/etcd-restore/pkg/kube/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kube/kubeobject"
)

// send asks the API server to create or replace the object of an item. A dry run changes nothing in the
// cluster (https://kubernetes.io/docs/reference/using-api/api-concepts/#dry-run).
func (c *Cluster) send(ctx context.Context, i *Item, dry bool) error {
	defer i.unpack()()

	var modes []string
	if dry {
		modes = []string{metav1.DryRunAll}
	}

	if err := c.serve(ctx, i); err != nil {
		return err
	}
	client, err := c.of(i.object)
	if err != nil {
		return err
	}

	if i.claim != nil && i.claim.reserves {
		if err := c.reserve(ctx, i, modes); err != nil {
			return err
		}
	}
	if i.content != "" {
		if err := c.freeContent(ctx, i, modes); err != nil {
			return err
		}
	}

	actual := i.live
	switch {
	case i.Action == Create:
		actual, err = c.create(ctx, i, client, modes)
	case i.patches:
		actual, err = i.replace(ctx, client, modes)
	}
	switch {
	case err != nil:
		return err
	case !dry:
		i.is = actual.GetUID()
		i.written = actual
	case i.Action == Create || i.patches:
		i.noteAltered(actual)
		// The port of a dry run is not the one that the Service will get.
		i.Altered = slices.DeleteFunc(i.Altered, func(f kubediff.Field) bool { return len(i.taken) > 0 && strings.HasSuffix(f.Path, ".nodePort") })
	}

	notCreated := dry && i.Action == Create
	if !i.status.restores || notCreated {
		return nil
	}
	if actual, err = i.writeStatus(ctx, client, actual, modes); isAnswer(err) {
		i.note("it exists, but without its old status")
	} else if err == nil && !dry {
		i.written = actual
		i.status.lost = false
	}
	return err
}

// create creates an object with the owners that exist. It does not change the address in the item.
func (c *Cluster) create(ctx context.Context, i *Item, client dynamic.ResourceInterface, dry []string) (*unstructured.Unstructured, error) {
	o := i.object.DeepCopy()
	if refs := i.withOwners(nil); len(refs) > 0 {
		o.SetOwnerReferences(refs)
	}

	if i.isA(volumeResource) {
		if err := c.keepClaim(ctx, o); err != nil {
			return nil, err
		}
	}

	i.forgetAddress()
	for {
		i.want = kubeobject.Written(i.object)
		created, err := client.Create(ctx, o, metav1.CreateOptions{DryRun: dry, FieldManager: i.creator()})
		taken := dropAddress(o, err)
		switch {
		case len(taken) > 0:
			i.taken = append(i.taken, taken...)
			i.Notes = append(i.Notes, taken...)
		case i.dropSchemas(err):
			o.Object["spec"] = i.object.Object["spec"]
		default:
			return created, err
		}
	}
}

// refusal is the error for an object that undo itself refuses to write.
type refusal string

func (r refusal) Error() string { return string(r) }

// isAnswer reports whether an error concerns one object, rather than the connection to the API server.
func isAnswer(err error) bool {
	var status apierrors.APIStatus
	if errors.As(err, &status) && !apierrors.IsUnauthorized(err) {
		return true
	}
	var own refusal
	return errors.As(err, &own)
}

// ofConnection returns err unless it concerns only one object.
func ofConnection(err error) error {
	if isAnswer(err) {
		return nil
	}
	return err
}

// causesOf returns the causes in an error of the API server.
func causesOf(err error) []metav1.StatusCause {
	var status apierrors.APIStatus
	if errors.As(err, &status) && status.Status().Details != nil {
		return status.Status().Details.Causes
	}
	return nil
}

// reason returns an API server's error as a short text. For invalid fields, it returns only their names,
// because the API server quotes their values, which may be secret (invariant I10).
func reason(err error) string {
	const most = 300
	var fields []string
	for _, c := range causesOf(err) {
		if c.Field != "" { // a webhook that does not answer is a cause without a field
			fields = append(fields, fmt.Sprintf("%s (%s)", c.Field, c.Type))
		}
	}
	if len(fields) > 0 {
		return "the API server refuses " + cut(strings.Join(fields, ", "), most)
	}
	return cut(err.Error(), most)
}

func cut(s string, most int) string {
	if len(s) > most {
		return strings.ToValidUTF8(s[:most], "") + "…"
	}
	return s
}

// shortList joins the first names that fit into most bytes, and counts the others. It only cuts a name that is too long by itself.
func shortList(names []string, most int) string {
	if len(names) == 0 {
		return ""
	}
	n := 1
	for n < len(names) && len(strings.Join(names[:n+1], ", ")) <= most {
		n++
	}
	list := cut(strings.Join(names[:n], ", "), most)
	if n < len(names) {
		list += fmt.Sprintf(" and %d more", len(names)-n)
	}
	return list
}
