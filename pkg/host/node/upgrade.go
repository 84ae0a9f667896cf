package node

import (
	"context"

	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
)

// dataOfUpgrade returns the result of [Facts.OtherData] for kubeadm's current configuration. It returns "" if the API server at
// a URL does not show that configuration; the command check reports why.
func (l *inspector) dataOfUpgrade(ctx context.Context, server string) string {
	if !l.cfg.CheckData || !l.facts.Etcd.Runner().LikeKubeadm() {
		return ""
	}

	ctx, cancel := context.WithTimeout(ctx, l.cfg.Timeout)
	defer cancel()
	var noted string
	err := apiserver.Access{Server: server, Kubeconfigs: l.node.AdminConfigs()}.Ask(ctx, func(c *apiserver.Client, ctx context.Context) (err error) {
		noted, err = c.DataDir(ctx)
		return err
	})
	if err != nil {
		return ""
	}

	return l.facts.OtherData(l.node, noted)
}
