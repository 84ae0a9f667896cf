package cli

import (
	"fmt"
	"slices"

	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/plugins/internal/output"
)

// SuggestSSH prints a note after a command has failed, if one of its helper pods was confined to its mounts.
func SuggestSSH(streams Streams, o *Options) {
	forScript := o.Format != Text || o.Progress == output.ProgressJSON
	if o.connected == nil || len(o.connected.confined) == 0 || forScript {
		return
	}

	fmt.Fprintf(streams.ErrOut, "The helper pods could only access some directories of %s.\n", output.Clean(notation.List(o.connected.confined)))
	fmt.Fprintf(streams.ErrOut, "If that is the cause, connect over ssh:%s\n", output.Clean(OverSSH(rootAt(o.connected.inPods)...)))
}

// rootAt returns the logins of root on nodes.
func rootAt(nodes []string) (logins []string) {
	for _, name := range nodes {
		logins = append(logins, "root@"+name)
	}
	slices.Sort(logins)
	return slices.Compact(logins) // a command may have connected twice
}
