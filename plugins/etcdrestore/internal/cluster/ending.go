package cluster

import (
	"errors"

	"github.com/etcd-restore/etcd-restore/plugins/etcdrestore/internal/cli"
)

// ending is the result of a restore or a rejoin. The zero value means that there is only an error to report.
type ending struct {
	report cli.Object
	done   string // what the run has done, for the error if the report cannot be printed
}

// print prints the report. It returns err, the error of the run, together with its own.
func (e ending) print(o *cli.ClusterOptions, err error) error {
	if e.report == nil {
		return err
	}
	return errors.Join(err, o.PrintDone(o.Streams, e.done, e.report))
}
