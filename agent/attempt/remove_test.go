package attempt

import (
	"context"
	"errors"
	"io/fs"
	"testing"
	"testing/synctest"
	"time"
)

func TestStopWaitsOnlyBrieflyForRemoval(t *testing.T) {
	for _, c := range []struct {
		stops       bool
		needs, took time.Duration
		want        error
	}{
		{false, time.Hour, time.Hour, fs.ErrPermission},
		{true, time.Second, time.Second, fs.ErrPermission},
		{true, time.Hour, removalGrace, context.Canceled},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, stop := context.WithCancel(t.Context())
			defer stop()
			if c.stops {
				stop()
			}
			begin := time.Now()
			err := awaitRemoval(ctx, func() error {
				select {
				case <-time.After(c.needs):
				case <-t.Context().Done():
				}
				return fs.ErrPermission
			})
			if took := time.Since(begin); !errors.Is(err, c.want) || took != c.took {
				t.Errorf("%+v: %v after %v", c, err, took)
			}
		})
	}
}
