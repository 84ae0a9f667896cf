// Package rendezvous exchanges the states of the nodes during a restore, while neither etcd nor an API
// server is running. Each node publishes its state at the address where its etcd will listen for its peers,
// with the certificates of that etcd.
//
//	l, err := Listen("10.0.0.11:2380", files)
//	go l.Serve(ctx, func() State { … })
//	c, err := NewClient(files)
//	err = c.Wait(ctx, peers, func(answers []Answer) (bool, error) { … })
//
// Both sides require a certificate from etcd's CA. The server's certificate must contain its address. Any
// client of etcd can read the State, but nothing else. A node reports its own state, which the other nodes
// cannot verify: so it must prove its state before it reports it. A node that does not answer has reported
// nothing.
//
// When a node has finished, its new etcd uses the address. Ask recognizes an etcd by its cluster ID, which
// etcd sends to its peers.
//
// peertls*.go finds the certificates with which a member of etcd and its peers authenticate each other.
package rendezvous

import "errors"

var (
	// ErrCertificate is returned if the certificate files cannot be used.
	ErrCertificate = errors.New("the etcd certificates are not usable")
	// ErrListen is returned if the address is in use or does not belong to this node.
	ErrListen = errors.New("cannot listen for the other nodes")
	// ErrAddress is returned for an invalid peer URL.
	ErrAddress = errors.New("not a peer URL")
	// ErrUnreachable is returned if a node does not answer.
	ErrUnreachable = errors.New("node does not answer")
	// ErrUntrusted is returned if the client or the server does not trust the other one's certificate.
	ErrUntrusted = errors.New("certificate is not trusted")
	// ErrStranger is returned if an answer is neither a state nor from etcd.
	ErrStranger = errors.New("neither a restore nor etcd answers")
	// ErrBarrier is returned if Wait ends before its condition is true.
	ErrBarrier = errors.New("the nodes could not synchronize with each other")
)
