package archive

import (
	"context"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/etcd-restore/etcd-restore/pkg/cluster/archivers"
	"github.com/etcd-restore/etcd-restore/pkg/cluster/fleet"
	"github.com/etcd-restore/etcd-restore/pkg/kube/archivepods"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// The values of --dry-run.
const (
	dryRunNone   = "none"
	dryRunClient = "client"
	dryRunServer = "server"
)

// dryRun replaces the writes of a prepared installation: the API server checks its objects, and they are printed.
func (o *ArchiveInstallOptions) dryRun(ctx context.Context, in *installation, f *fleet.Fleet) (err error) {
	if in.Config.Image == "" {
		if err := o.assumeProgram(ctx, in, f); err != nil {
			return err
		}
	}
	if err := checkJobs(ctx, in.jobs, in.plans, in.Config); err != nil {
		return err
	}
	if err := o.decidePKI(ctx, in); err != nil {
		return err
	}
	if err := in.Check(ctx); err != nil {
		return err
	}

	for _, p := range in.plans {
		if p.job == nil {
			o.Say("the CronJob %s would be removed (dry run)", p.flags.kind.Name())
		}
	}
	return o.show(in.Config, in.plans)
}

// assumeProgram sets the program of archivers without --image. A dry run copies none to the nodes, so printed objects use the
// installed one, or else the image of this release.
func (o *ArchiveInstallOptions) assumeProgram(ctx context.Context, in *installation, f *fleet.Fleet) (err error) {
	if err := in.PlanProgram(ctx, f.Nodes); err != nil {
		return err
	}
	in.Config.Program = in.Before.Program
	if in.Config.Program == "" && o.Format != cli.Text {
		in.Config.Image, err = cli.ReleaseImage()
	}
	return err
}

// dryRunOffline prints the objects for the flags alone. It ignores the installed archivers, and contacts no store.
func (o *ArchiveInstallOptions) dryRunOffline(ctx context.Context, cfg archivepods.Config) error {
	if err := o.useSecrets(ctx, &cfg, archivepods.Installation{}); err != nil {
		return err
	}
	plans, err := o.describeJobs(ctx, nil)
	if err != nil {
		return err
	}
	if err := equipJobs(ctx, plans, cfg); err != nil {
		return err
	}

	if cfg.Image == "" && o.Format != cli.Text {
		if cfg.Image, err = cli.ReleaseImage(); err != nil {
			return err
		}
	}
	if cfg.Pod == nil && o.Format != cli.Text { // the text only has the names of the objects
		fitted, err := o.fit(ctx, cfg)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err != nil:
			o.Say("warning: kubeadm-config was not read: %v. These objects do not work with an external etcd, or with"+
				" another certificatesDir. For such a cluster, print them again with --kubeconfig FILE", err)
		default:
			cfg = fitted
		}
	}

	for _, p := range plans {
		if p.job.Deletes() {
			o.warnOfDeletion(storeUse{who: "archive " + string(p.job.Kind), url: p.job.Target()}, unknownVersions("a dry run does not contact the backup storage"), false)
		}
	}
	return o.show(cfg, plans)
}

// fit returns cfg with the settings that an installation reads from the cluster.
func (o *ArchiveInstallOptions) fit(ctx context.Context, cfg archivepods.Config) (archivepods.Config, error) {
	config, err := o.RESTConfig()
	if err != nil {
		return cfg, err
	}
	cluster, err := archivepods.Connect(cli.ForManyRequests(config))
	if err != nil {
		return cfg, err
	}
	return cli.AskServer(ctx, config.Host, func(ctx context.Context) (archivepods.Config, error) {
		return archivers.Fit(ctx, cluster, cfg)
	})
}

// show prints the objects of the archivers and the jobs in the format of kubectl.
func (o *ArchiveInstallOptions) show(cfg archivepods.Config, plans []*jobPlan) error {
	objects, err := cfg.Objects()
	if err != nil {
		return err
	}
	for _, p := range plans {
		if p.job == nil {
			continue
		}
		more, err := p.job.Objects(cfg)
		if err != nil {
			return err
		}
		objects = append(objects, more...)
	}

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
