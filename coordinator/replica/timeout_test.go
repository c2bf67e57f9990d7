package replica

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"
)

// TestTimeout: Config.Timeout ends the wait of callers whose contexts have no deadline.
func TestTimeout(t *testing.T) {
	simulate(t, 1, func(t *testing.T, nodes []*node) {
		n := nodes[0]
		h := held{n.machine, make(chan struct{})}
		n.tune = func(c *Config) { c.Machine, c.MaxInFlight, c.Timeout = h, 1, 300*time.Millisecond }
		r := n.start(t)
		eventually(t, "the node leads", r.Leading)
		for _, tt := range []struct {
			command string
			want    error
		}{{"hold", ErrUnknown}, {"no room", ErrOverloaded}} {
			_, _, err := r.Propose(t.Context(), []byte(tt.command))
			if !errors.Is(err, tt.want) || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%s: %v, want %v after the time limit", tt.command, err, tt.want)
			}
		}
		close(h.hold)
		eventually(t, "only the first command is applied", func() bool {
			return len(r.inFlight) == 0 && slices.Equal(n.machine.commands(), []string{"hold"})
		})
	})
}

// TestTimeoutWithoutLeader: the wait for a leader ends with Config.Timeout, even if LeaderWait is longer.
func TestTimeoutWithoutLeader(t *testing.T) {
	n := cluster(t, 3)[0]
	n.tune = func(c *Config) { c.Timeout, c.LeaderWait = 50*time.Millisecond, time.Hour }
	_, _, err := n.start(t).Propose(t.Context(), []byte("a"))
	if !errors.Is(err, ErrNotLeader) || !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("got %v, want ErrNotLeader after the time limit", err)
	}
}
