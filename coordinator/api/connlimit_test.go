package api

import (
	"testing"

	"github.com/valyala/fasthttp"
)

// TestIdleConnectionIsNotDrained: a stop closes idle connections one at a time, and must not wait for each.
func TestIdleConnectionIsNotDrained(t *testing.T) {
	c := &limitedConn{listener: newLimitListener(nil, 1)}
	c.drain.Store(true)
	if markIdle(c, fasthttp.StateIdle); c.drain.Load() {
		t.Error("Close would wait for the client")
	}
}
