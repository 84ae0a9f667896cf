package rebuild

import (
	"errors"
	"testing"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/link/transport"
	"github.com/etcd-restore/etcd-restore/pkg/run/noderebuild"
)

// namedNode is a node that is never connected.
type namedNode struct{ transport.Node }

func (namedNode) Name() string { return "cp" }

func TestClocksApart(t *testing.T) {
	t.Parallel()
	at := func(name string, ahead time.Duration) *machine {
		p := &noderebuild.Plan{}
		p.Member, p.Address, p.Created = name, name, time.Unix(0, 0).Add(ahead)
		return &machine{Node: namedNode{}, free: p}
	}
	for ahead, want := range map[time.Duration]error{clockTime: nil, clockTime + time.Second: noderebuild.ErrMachine} {
		a, b := at("10.0.0.1", 0), at("10.0.0.2", ahead)
		if !errors.Is(a.fits(b), want) || !errors.Is(b.fits(a), want) {
			t.Errorf("%s apart: %v, %v", ahead, a.fits(b), b.fits(a))
		}
	}
}
