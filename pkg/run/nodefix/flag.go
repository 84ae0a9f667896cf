package nodefix

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/nodesetup"
	"github.com/etcd-restore/etcd-restore/pkg/diagnosis/decision"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/host/symptom"
)

// planFlag sets or removes a flag, in a manifest or in the files of a unit.
func planFlag(ctx context.Context, n *Node, flag decision.SetFlag) (*Plan, error) {
	if err := checkFlag(flag); err != nil {
		return nil, err
	}
	file, isUnit, err := n.Component(flag.Component)
	if err != nil {
		return nil, err
	}

	var p *Plan
	if isUnit { // etcd only uses --force-new-cluster when it starts, so it keeps running
		p, err = n.editUnit(ctx, flag.Component, file.Name, flag.Name, flag.Value, flag.Component != nodesetup.EtcdComponent)
	} else {
		p, err = n.setInPod(ctx, file, flag)
	}
	if flag.Component == nodesetup.EtcdComponent {
		return p, err
	}
	if errors.Is(err, errUnchanged) && n.isFromKubeadm() { // after an interruption, or a repair by hand
		return n.setInConfig(flag), nil
	}
	if err != nil {
		return nil, err
	}

	values := map[string]string{}
	for _, name := range []string{"etcd-servers", "etcd-servers-overrides"} {
		values[name] = n.serverFlag(name)
	}
	values[flag.Name] = flag.Value

	p.Lines = append(p.Lines, "old URLs in kubeadm-config are replaced; correct your installer's settings, too")
	if n.isFromKubeadm() {
		p.Changes = append(p.Changes, kubeadmConfig)
	}
	edit := p.Do
	p.Do = func(ctx context.Context, keep string) error {
		if err := edit(ctx, keep); err != nil || n.lacksOtherEtcd(flag.Name) { // the action for the other flag publishes both
			return err
		}
		return n.publishFlags(ctx, keep, values)
	}
	return p, nil
}

// setInConfig returns the plan that only gives kubeadm-config a flag, which the node's API server already has.
func (n *Node) setInConfig(flag decision.SetFlag) *Plan {
	edit := func(config []byte) ([]byte, error) {
		return kubeadm.SetServerFlags(config, map[string]string{flag.Name: flag.Value})
	}
	p := &Plan{Does: "set --" + flag.Name + " in kubeadm-config to " + flag.Value, Effect: changing(kubeadmConfig)}
	p.Do = func(ctx context.Context, keep string) error {
		return n.askServer(ctx, func(c *apiserver.Client, ctx context.Context) error { return editKubeadmConfig(ctx, c, keep, edit) })
	}
	return p
}

// isFromKubeadm reports whether the node has admin.conf, without which kubeadm has not set it up.
func (n *Node) isFromKubeadm() bool {
	access, err := n.access()
	return err == nil && access.Check() == nil
}

// lacksOtherEtcd reports whether the API server can use no URL in its other flag for etcd, so that it cannot become ready yet.
func (n *Node) lacksOtherEtcd(flag string) bool {
	others := slices.DeleteFunc(slices.Clone(n.Links), func(l symptom.Link) bool { return (l.Resource == "") == (flag == "etcd-servers") })
	return len(others) > 0 && !slices.ContainsFunc(others, func(l symptom.Link) bool { return l.Error == "" })
}

// checkFlag returns an error for all flags but those that a diagnosis can determine, because a request is not code (I10).
func checkFlag(f decision.SetFlag) error {
	var urls []string
	switch (decision.SetFlag{Component: f.Component, Name: f.Name}) {
	case decision.SetFlag{Component: nodesetup.EtcdComponent, Name: "force-new-cluster"}:
		if f.Value == "" {
			return nil
		}
	case decision.SetFlag{Component: nodesetup.APIServerComponent, Name: "etcd-servers"}:
		urls = strings.Split(f.Value, ",")
	case decision.SetFlag{Component: nodesetup.APIServerComponent, Name: "etcd-servers-overrides"}:
		for override := range strings.SplitSeq(f.Value, ",") {
			_, servers, _ := strings.Cut(override, "#")
			urls = append(urls, strings.Split(servers, ";")...)
		}
	}

	valid := len(urls) > 0 && !strings.ContainsFunc(f.Value, func(r rune) bool { return r <= ' ' || strings.ContainsRune(`"'\$%`, r) })
	if !valid || slices.ContainsFunc(urls, isNotHTTP) {
		return refuse("it does not set %q", f.Traits().Arg)
	}
	return nil
}

func isNotHTTP(raw string) bool {
	u, err := url.Parse(raw)
	return err != nil || u.Host == "" || !slices.Contains([]string{"http", "https"}, u.Scheme)
}

func (n *Node) setInPod(ctx context.Context, file staticpod.File, flag decision.SetFlag) (*Plan, error) {
	c, err := file.Manifest.Program(flag.Component)
	if err != nil {
		return nil, err
	}
	edited, err := file.Manifest.WithContainer(c.WithFlag(flag.Name, flag.Value))
	if err != nil {
		return nil, err
	}

	does := "set --" + flag.Name + " in " + file.Path
	if flag.Value == "" {
		does = "remove --" + flag.Name + " from " + file.Path
	}
	return n.newGuard(flag.Component, n.Mirror(ctx, n.Host, flag.Component)).editGuarded(ctx, file, edited, does)
}

// publishFlags changes flags in kubeadm-config, from which an upgrade would write the old values again. It does not fail if
// the API server stays unready, because the next diagnosis shows its cause.
func (n *Node) publishFlags(ctx context.Context, keep string, values map[string]string) error {
	if !n.isFromKubeadm() {
		return nil
	}

	ready := false
	err := n.askServer(ctx, func(c *apiserver.Client, ctx context.Context) error {
		ready = true
		return editKubeadmConfig(ctx, c, keep, func(config []byte) ([]byte, error) { return kubeadm.SetServerFlags(config, values) })
	})
	if err != nil && ready {
		return hint.New(fmt.Errorf("the flag is set, but not in kubeadm-config: %w", err), "correct it there: %s", hint.Kubectl("-n kube-system edit configmap kubeadm-config"))
	}
	return nil
}

// readyTimeout limits the wait for the node's API server.
const readyTimeout = 90 * time.Second
