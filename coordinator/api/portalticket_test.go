package api

import (
	"testing"
	"time"
)

func TestPortalTicket(t *testing.T) {
	now := time.Now()
	tickets := newPortalTickets()
	tickets.now = func() time.Time { return now }
	ticket, err := tickets.seal("session")
	if err != nil {
		t.Fatal(err)
	}

	if got := tickets.open(ticket); got != "session" {
		t.Errorf("a new ticket gives %q, want its session", got)
	}
	if got := newPortalTickets().open(ticket); got != "" {
		t.Errorf("after a restart, the ticket gives %q, want nothing", got)
	}
	now = now.Add(ticketLife)
	if got := tickets.open(ticket); got != "" {
		t.Errorf("an old ticket gives %q, want nothing", got)
	}
}
