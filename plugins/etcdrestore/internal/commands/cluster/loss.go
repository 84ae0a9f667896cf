package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/internal/base/english"
	"github.com/etcd-restore/etcd-restore/internal/base/nodepath"
	"github.com/etcd-restore/etcd-restore/internal/protocol/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/archive"
	"github.com/etcd-restore/etcd-restore/pkg/jsonfield"
	"github.com/etcd-restore/etcd-restore/pkg/kubediff"
	"github.com/etcd-restore/etcd-restore/pkg/kubeobject"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
	helperpod "github.com/etcd-restore/etcd-restore/pkg/transport/pod"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/cli"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/commands/page"
	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/procedures/restore"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// lossTimeout limits the comparison of all objects. The comparison is only information, and must not
// delay a restore.
const lossTimeout = 30 * time.Second

// objectLoss describes how a restore would change the current objects.
type objectLoss struct {
	with    string // address of the API server, or another state
	tally   kubediff.Tally
	spaces  []string // namespaces that would be removed with all their objects
	skipped []error  // resources that could not be listed
	unknown string   // why there is no comparison
	more    string   // command that shows the details
}

// findObjectLoss compares the snapshot with the API server of the kubeconfig, if it answers. If unavailable is set, it is the reason
// why the API server is not asked again.
func findObjectLoss(ctx context.Context, o *cli.ClusterOptions, p *restore.Plan, unavailable string) *objectLoss {
	l, blank := &objectLoss{}, &objectLoss{}
	comparing, cancel := context.WithTimeout(ctx, lossTimeout)
	defer cancel()
	compare := func() (*objectLoss, error) { return blank, blank.compareRemote(comparing, o, p, unavailable) }
	if p.Remote == nil {
		again, err := p.File.Again() // the comparison may continue after this function has returned
		if err != nil {
			return &objectLoss{unknown: err.Error()}
		}
		compare = func() (*objectLoss, error) {
			defer again.Close()
			return blank, blank.compare(comparing, o, again, unavailable)
		}
	}
	found, err := helperpod.Within(comparing, compare)
	if found != nil {
		l = found
	}
	switch {
	case ctx.Err() != nil:
	case comparing.Err() != nil:
		l.unknown = fmt.Sprintf("it took longer than %s", lossTimeout)
	default:
		l.unknown = jsonfield.Error(err)
	}
	return l
}

// compare compares the snapshot with the API server. If that does not answer and the snapshot is a
// point in time of an archive, it compares it with the newest state of the archive.
func (l *objectLoss) compare(ctx context.Context, o *cli.ClusterOptions, f *snapshot.File, unavailable string) error {
	path := f.Name()
	l.more = diffCommand(o, path)
	if unavailable != "" && o.Archives.Later(path) == 0 {
		return errors.New(unavailable)
	}
	index, names, err := cli.IndexOf(ctx, f, kubeobject.Options{})
	if err != nil {
		return err
	}
	if unavailable == "" {
		err = l.compareLive(o, func(live kubediff.Live) ([]error, error) { return live.Compare(ctx, index, names, everything(), l.add) })
		if err == nil || o.Archives.Later(path) == 0 {
			return err
		}
	}
	url, _ := archive.SplitMoment(o.Archives.Name(path))
	newest, err := o.Archives.File(ctx, url)
	if err != nil {
		return err
	}
	l.tally, l.spaces, l.skipped = kubediff.Tally{}, nil, nil
	l.with, l.more = "the newest state in the archive", fmt.Sprintf("%s diff %s %s", o.Program, output.Quote(path), output.Quote(url))
	other, err := snapshot.OpenContext(ctx, newest)
	if err != nil {
		return err
	}
	defer other.Close()
	now, _, err := cli.IndexOf(ctx, other, kubeobject.Options{})
	if err != nil {
		return err
	}
	return kubediff.Compare(ctx, index, now, everything(), l.add)
}

// compareRemote compares the keys of a snapshot on a node with the API server.
func (l *objectLoss) compareRemote(ctx context.Context, o *cli.ClusterOptions, p *restore.Plan, unavailable string) error {
	if unavailable != "" {
		return errors.New(unavailable)
	}
	if at, named := nodepath.Parse(p.Request.Snapshot); named {
		words, file := cli.Download(at)
		l.more = o.Command(words) + " && " + diffCommand(o, file)
	}
	return l.compareLive(o, func(live kubediff.Live) ([]error, error) {
		packed, err := nodeapi.On(p.Remote.Node).Keys(ctx, p.Remote.File.Path)
		if err != nil {
			return nil, err
		}
		var keys kubediff.Keys
		if err := keys.Unpack(packed); err != nil {
			return nil, err
		}
		return live.CompareKeys(ctx, &keys, l.add)
	})
}

func diffCommand(o *cli.ClusterOptions, file string) string {
	return o.Program + " diff " + output.Quote(file) + " --live" + o.Connection()
}

func (l *objectLoss) compareLive(o *cli.ClusterOptions, compare func(kubediff.Live) (skipped []error, err error)) error {
	config, err := o.RESTConfig()
	if err != nil {
		return err
	}
	l.with = config.Host
	live, err := cli.NewLive(cli.ForManyRequests(config))
	if err != nil {
		return err
	}
	l.skipped, err = compare(live)
	return cli.PlainError(config.Host, err)
}

func everything() kubediff.Options {
	return kubediff.Options{Wanted: func(kubeobject.Path) bool { return true }}
}

func (l *objectLoss) add(c kubediff.Change) error {
	l.tally.Add(c)
	if c.Op == kubediff.Remove && c.Resource.String() == "namespaces" {
		l.spaces = append(l.spaces, c.Name)
	}
	return nil
}

// print adds the section about objects.
func (l *objectLoss) print(p *page.Page) {
	if l == nil {
		return
	}
	if l.unknown != "" {
		p.Section("Objects")
		p.Fact("unknown", "cannot be compared with the live ones: %s", l.unknown)
		return
	}
	p.Section("Objects, compared with %s", l.with)
	back := func(c kubediff.Counts) int { return c.Restore }
	gone := func(c kubediff.Counts) int { return c.Remove }
	other := func(c kubediff.Counts) int { return c.Alter }
	if len(l.skipped) > 0 {
		p.Fact("unknown", "%s: %v", page.Count(len(l.skipped), "resource"), l.skipped[0])
	}
	p.Fact("brings back", "%s", l.most(back))
	p.Fact("removes", "%s", l.most(gone))
	p.Fact("", "%s", l.namespaces())
	p.Fact("changes", "%s", l.most(other))
	for _, w := range l.tally.Warnings() {
		p.Fact("warning", "%s", w)
	}
	p.Fact("by name", "%s", l.more)
}

// namespaces returns the namespaces that would be removed, or "".
func (l *objectLoss) namespaces() string {
	const some = 10
	if l == nil || len(l.spaces) == 0 {
		return ""
	}
	names, what := l.spaces, "the whole namespace "
	if len(names) > some {
		names = append(slices.Clone(names[:some]), fmt.Sprintf("%d more", len(l.spaces)-some))
	}
	if len(names) > 1 {
		what = "the whole namespaces "
	}
	return what + english.List(names)
}

// most returns the resources with the highest counts.
func (l *objectLoss) most(of func(kubediff.Counts) int) string {
	const some = 5
	resources := slices.DeleteFunc(l.tally.Resources(), func(c kubediff.Counts) bool { return of(c) == 0 })
	slices.SortStableFunc(resources, func(a, b kubediff.Counts) int { return cmp.Compare(of(b), of(a)) })
	words := []string{}
	for i, c := range resources {
		if i == some {
			words = append(words, fmt.Sprintf("%d more resources", len(resources)-some))
			break
		}
		words = append(words, fmt.Sprintf("%d %s", of(c), c.Resource))
	}
	if len(words) == 0 {
		return "none"
	}
	return strings.Join(words, ", ")
}
