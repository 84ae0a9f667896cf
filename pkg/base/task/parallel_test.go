package task

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

var durations = []time.Duration{3 * time.Second, time.Second, 2 * time.Second}

func TestMapKeepsTheOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		ends := Map(durations, func(d time.Duration) time.Duration {
			time.Sleep(d)
			return time.Since(start)
		})
		if !slices.Equal(ends, durations) {
			t.Errorf("the calls ended after %v, want %v", ends, durations)
		}
	})
}

func TestUntilErrorKeepsTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		err := UntilError(t.Context(), 2, make([]int, 6), func(context.Context, int) error {
			time.Sleep(time.Second)
			return nil
		})
		if took := time.Since(start); err != nil || took != 3*time.Second {
			t.Errorf("took %s, and returned %v", took, err)
		}
	})
}

func TestUntilErrorCancelsTheOtherCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		failure := errors.New("failure")
		err := UntilError(t.Context(), 2, []error{nil, failure, nil}, func(ctx context.Context, err error) error {
			if err != nil {
				return err
			}
			<-ctx.Done()
			return ctx.Err()
		})
		if !errors.Is(err, failure) {
			t.Errorf("returned %v", err)
		}
	})
}

func TestUntilErrorReportsSkippedItems(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	err := UntilError(ctx, 1, []int{1}, func(context.Context, int) error { return errors.New("called") })
	if !errors.Is(err, context.Canceled) {
		t.Errorf("returned %v", err)
	}
}
