package proof

import (
	"context"
	"errors"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/notation"
	"github.com/etcd-restore/etcd-restore/pkg/host/apiserver"
)

// Admission is the result of creating a pod as a dry run.
type Admission struct {
	Error   string `json:"error,omitempty"`
	Webhook bool   `json:"webhook,omitempty"` // the error is that a webhook cannot be called
	Next    string `json:"next,omitempty"`    // remedy for that
}

func tryPod(ctx context.Context, client *apiserver.Client) *Admission {
	err := client.TryPod(ctx)
	return &Admission{Error: notation.ErrorField(err), Webhook: errors.Is(err, apiserver.ErrWebhook), Next: hint.TargetOf(ctx).Hint(err)}
}

// admission checks that no API server refuses all pods because it cannot call a webhook. No other error fails the check.
func (e *evaluation) admission(f *finding) {
	if e.scope.Quick {
		f.notRun = "it calls webhooks"
		return
	}

	f.notRun = noWitness

	for _, n := range e.serving() {
		switch a := n.API.Admission; {
		case a == nil:
		case a.Webhook && f.next == a.Next: // the same webhook as on an earlier node
		case a.Webhook:
			f.fail("%s: %s", n.Node, a.Error)
			f.next = a.Next
		case a.Error != "":
			f.notRun = n.Node + ": " + a.Error
		default:
			f.see("%s: no webhook fails for a pod in default (dry run)", n.Node)
		}
	}
}
