package archive

import (
	"context"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// dryRun prints the objects, without contacting the cluster or a store.
func (o *ArchiveInstallOptions) dryRun(ctx context.Context, cfg archivepods.Config) error {
	if err := o.useSecrets(ctx, &cfg, archivepods.Installation{}); err != nil {
		return err
	}
	plans, err := o.planJobs(ctx, nil, cfg)
	if err != nil {
		return err
	}
	if cfg.Image == "" && o.Format != cli.Text {
		if cfg.Image, err = cli.ReleaseImage(); err != nil {
			return err
		}
	}
	objects, err := cfg.Objects()
	if err != nil {
		return err
	}
	for _, p := range plans {
		more, err := p.job.Objects(cfg)
		if err != nil {
			return err
		}
		objects = append(objects, more...)
		if p.job.Deletes() {
			o.warnOfDeletion(storeUse{who: "archive " + string(p.job.Kind), url: p.job.Target()}, unknownVersions("a dry run does not contact the store"), false)
		}
	}
	return o.show(objects)
}

// show prints the objects in the format of kubectl.
func (o *ArchiveInstallOptions) show(objects []*unstructured.Unstructured) error {
	if o.Format != cli.Text {
		list := &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": "v1", "kind": "List"}}
		for _, object := range objects {
			list.Items = append(list.Items, *object)
		}
		text, err := list.MarshalJSON()
		if err != nil {
			return err
		}
		if o.Format == cli.YAML {
			return cli.WriteYAML(o.Streams.Out, text)
		}
		_, err = o.Streams.Out.Write(output.CleanJSON(text))
		return err
	}
	for _, object := range objects {
		fmt.Fprintf(o.Streams.Out, "%s/%s would be applied in %s (dry run)\n", strings.ToLower(object.GetKind()), object.GetName(), object.GetNamespace())
	}
	return nil
}
