package coordinator

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"consort/coordinator/command"
)

// TestNewCommandStaysOutOfTheLog: a node with the program before would stop at such an entry. The log has no replica
// here, so it can only pass by refusing first.
func TestNewCommandStaysOutOfTheLog(t *testing.T) {
	c := command.New("", &command.ReturnLease{WasHeld: true})
	log := &replicatedLog{level: func() uint32 { return c.NeededLevel() - 1 }}
	ctx := context.WithValue(t.Context(), caughtUpKey{}, time.Now())

	_, err := command.Do(ctx, log, c)
	if !errors.Is(err, command.ErrInvalid) || !strings.Contains(err.Error(), "consort cluster upgrade") {
		t.Errorf("got %v, want a refusal that names the command which raises the level", err)
	}
}
