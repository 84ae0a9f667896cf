package nodeserver

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/host/staticpod"
	"github.com/etcd-restore/etcd-restore/pkg/link/nodeapi"
	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderejoin"
)

// Work carries out a request. Its answer is nil if there is none to send. It may come with an error.
type Work func(context.Context) (answer any, err error)

// handler decodes the input of a request, and returns its work.
type handler func(input []byte) (Work, error)

// noInput is the input of a request that only has a name.
type noInput struct{}

// handlers returns the handlers by the names of their requests.
func (s Server) handlers() map[string]handler {
	return map[string]handler{
		"status":  answering(s.status),
		"role":    answering(s.role),
		"machine": answering(s.machine),
		"check":   s.onHost(answering(s.facts)),

		"runs":      answering(func(context.Context, noInput) (nodeapi.RunList, error) { return s.RunList() }),
		"journal":   answering(s.Journal),
		"tell":      doing(s.tell),
		"prune":     s.onHost(answering(s.Prune)),
		"fix-paths": s.onHost(answering(s.fixPathsQuietly)),

		"fix":        explaining(s.fix),
		"stop-etcd":  s.onHost(doing(s.stopEtcd)),
		"reclaim":    doing(s.reclaim),
		"reach-peer": doing(noderejoin.Reach),
		"volume":     answering(s.volume),

		"describe":     explaining(s.describe),
		"decide":       explaining(s.decide),
		"keys":         answering(s.keys),
		"objects":      answering(s.objects),
		"nodes-before": answering(s.nodesBefore),
		"has":          answering(s.has),
		"import":       answering(s.importFile),
		"export":       answering(s.export),
		"compare":      answering(s.compare),
		"drop":         doing(s.drop),

		"pki":               answering(s.pki),
		"invite":            answering(s.invite),
		"encryption-config": answering(s.encryptionConfig),
		"directory":         answering(s.directory),
		"install-archiver":  answering(s.installArchiver),
		"remove-archiver":   answering(s.removeArchiver),

		"sweep":                answering(s.sweep),
		"check-sweep":          doing(s.checkSweep),
		"sweep-agents":         answering(s.sweepAgents),
		"sweep-other-programs": doing(s.sweepOtherPrograms),
	}
}

// Accept returns the work for the request with a name. Its input is JSON, or empty for the zero value.
func (s Server) Accept(name string, input []byte) (Work, error) {
	s.parsed = new(staticpod.Cache)
	handle := s.handlers()[name]
	if handle == nil {
		return nil, invalid("%q is not the name of a request", name)
	}
	return handle(input)
}

// explaining returns the handler for a function whose answer is also sent with an error, because it has details of the failure.
func explaining[R, A any](f func(context.Context, R) (A, error)) handler {
	return func(input []byte) (Work, error) {
		var request R
		if len(input) > 0 {
			if err := json.Unmarshal(input, &request); err != nil {
				return nil, invalid("%v", err)
			}
		}
		return func(ctx context.Context) (any, error) { return f(ctx, request) }, nil
	}
}

// answering returns the handler for a function whose answer is only sent after success.
func answering[R, A any](f func(context.Context, R) (A, error)) handler {
	return explaining(func(ctx context.Context, request R) (any, error) {
		answer, err := f(ctx, request)
		if err != nil {
			return nil, err
		}
		return answer, nil
	})
}

// doing returns the handler for a function without an answer.
func doing[R any](f func(context.Context, R) error) handler {
	return explaining(func(ctx context.Context, request R) (any, error) { return nil, f(ctx, request) })
}

// onHost returns h, or a handler that refuses if the program only sees the files of the node.
func (s Server) onHost(h handler) handler {
	if s.RootFS == "" {
		return h
	}
	return func([]byte) (Work, error) { return nil, invalid("--rootfs is only for inspecting a node") }
}

// invalid returns the error for a request that no workstation sends.
func invalid(format string, args ...any) error {
	err := fmt.Errorf("%w: %s", transport.ErrRequest, fmt.Sprintf(format, args...))
	return hint.New(err, "this command is only for workstations with the same version of the program")
}
