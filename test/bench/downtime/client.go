package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcd-restore/etcd-restore/test/e2e/probe"
)

// markerName is the ConfigMap that gets a new value before each disaster.
const markerName = "round"

// service is what a client has seen of a recovery.
type service struct {
	api  time.Time // an API server has returned the data from before the disaster
	back time.Time // the new pod runs, or the lost member serves
	err  error
}

// startPod creates a Deployment as soon as the load balancer leads to the cluster's data, and waits until its pod runs.
func (c *cluster) startPod(ctx context.Context, marker string) service {
	if err := poll(ctx, func(ctx context.Context) error { return hasMarker(ctx, c.objects, marker) }); err != nil {
		return service{err: err}
	}
	api := time.Now()
	if err := poll(ctx, func(ctx context.Context) error { return c.objects.Deploy(ctx, marker, c.image, 1) }); err != nil {
		return service{err: err}
	}
	err := poll(ctx, func(ctx context.Context) error { return c.objects.Reconciled(ctx, marker, 1) })
	return service{api: api, back: time.Now(), err: err}
}

// readFromMember waits until the third API server is ready, and reads from its member. A learner refuses such a read.
func (c *cluster) readFromMember(ctx context.Context, marker string) service {
	err := poll(ctx, func(ctx context.Context) error {
		if !c.ready[2].Now() {
			return errors.New("the API server of the lost member is not ready")
		}
		return hasMarker(ctx, c.direct[2], marker)
	})
	now := time.Now()
	return service{api: now, back: now, err: err}
}

func hasMarker(ctx context.Context, objects *probe.Objects, want string) error {
	got, err := objects.Value(ctx, markerName)
	if err == nil && got != want {
		return fmt.Errorf("the last write before the disaster is lost: got %s, want %s", got, want)
	}
	return err
}

// poll calls ask until it succeeds. Unlike lab.Eventually, it abandons a request that hangs, and never slows down.
func poll(ctx context.Context, ask func(context.Context) error) error {
	for {
		limited, cancel := context.WithTimeout(ctx, 3*time.Second)
		err := ask(limited)
		cancel()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return err
		case <-time.After(200 * time.Millisecond):
		}
	}
}
