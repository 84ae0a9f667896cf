package noderebuild

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcd-restore/etcd-restore/pkg/base/hint"
	"github.com/etcd-restore/etcd-restore/pkg/base/task"
	"github.com/etcd-restore/etcd-restore/pkg/host/kubeadm"
	"github.com/etcd-restore/etcd-restore/pkg/kube/contents"
	"github.com/etcd-restore/etcd-restore/pkg/snapshot"
)

// checkGone returns ErrAlive if the old cluster may still run in addition to the new one (I6): if one of its
// members answers, if an API server answers at the endpoint, or if the user does not assert that all of its
// machines are destroyed. A machine that does not answer can still run. A majority of destroyed machines is not
// enough, because any single one may be a cluster by itself by now: the others can have been removed since the
// snapshot, or it was restored alone.
func (p *Plan) checkGone(ctx context.Context, host kubeadm.Node, old []contents.Machine, destroyed []string) error {
	authority, err := p.certificate(host, "etcd/ca.crt")
	if err != nil {
		return err
	}
	if err := checkSilent(ctx, old, authority); err != nil {
		return err
	}
	if server := strings.TrimPrefix(p.Server(), "https://"); certificateAt(ctx, server) != nil {
		return hint.New(fmt.Errorf("%w: an API server answers at %s", ErrAlive, server),
			"check the old cluster: %s; then direct the endpoint to this machine, or give another one: --endpoint HOST:PORT", oldStatus())
	}
	return checkAsserted(old, destroyed)
}

// CheckDestroyed returns ErrAlive if a snapshot names a control-plane machine that is not among those that
// the user asserts to be destroyed.
func CheckDestroyed(ctx context.Context, f *snapshot.File, destroyed []string) error {
	old, err := contents.MachinesIn(ctx, f)
	if err != nil {
		return err
	}
	return checkAsserted(old, destroyed)
}

func checkAsserted(old []contents.Machine, destroyed []string) error {
	var left, all []string
	for _, word := range destroyed {
		all = append(all, hint.Path(word))
	}
	for _, m := range contents.MachinesLeft(old, destroyed) {
		left = append(left, hint.Path(m.Label()))
	}
	if len(left) == 0 {
		return nil
	}
	return hint.New(fmt.Errorf("%w: %s may still run, or boot again", ErrAlive, strings.Join(left, ", ")),
		"if these machines are permanently gone, confirm it: --assert-destroyed %s", strings.Join(append(all, left...), ","))
}

// checkSilent returns ErrAlive if an etcd with a certificate of the old cluster answers on one of the machines.
func checkSilent(ctx context.Context, old []contents.Machine, authority *x509.Certificate) error {
	errs := task.Map(old, func(m contents.Machine) (err error) {
		for _, peer := range m.Peers {
			if server := certificateAt(ctx, peer); server != nil && server.CheckSignatureFrom(authority) == nil {
				err = hint.New(fmt.Errorf("%w: member %q answers at %s", ErrAlive, m.Label(), peer), "check the old cluster: %s", oldStatus())
			}
		}
		return err
	})

	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// answerTimeout is how long to wait for an answer of a server that should be gone.
const answerTimeout = 2 * time.Second

var errSeen = errors.New("seen")

// certificateAt returns the certificate of a TLS server at HOST:PORT, nil if there is none. A load balancer without
// servers does not send one.
func certificateAt(ctx context.Context, address string) (server *x509.Certificate) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	record := func(s tls.ConnectionState) error { // end the handshake here: next, a member would ask for a client certificate
		server = s.PeerCertificates[0]
		return errSeen
	}
	dialer := &tls.Dialer{Config: &tls.Config{InsecureSkipVerify: true, VerifyConnection: record}} // nothing is sent to the server
	if conn, err := dialer.DialContext(ctx, "tcp", address); err == nil {
		conn.Close()
	}
	return server
}

// oldStatus returns the command that checks the old cluster. It lacks the user's --ssh, which names the new machines.
func oldStatus() hint.Command {
	return hint.Func(func(t hint.Target) string { return hint.Plugin("status").Via(t.Connection).For(t) })
}
