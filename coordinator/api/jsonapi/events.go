package jsonapi

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/live"
	"consort/coordinator/api/route"
	"consort/coordinator/watch"
	"consort/shared/retry"
	"consort/shared/userapi"
)

const (
	lastEventHeader = "Last-Event-ID"
	// minEventPause is the shortest time between two readings for one stream. Changes within it become one event.
	minEventPause = 100 * time.Millisecond
)

func (h *Handlers) eventRoutes() []*route.Route {
	return []*route.Route{
		route.New("GET /events", "followEvents", h.followEvents, "Follow jobs and sweeps as server-sent events").
			Note("Without the parameters job and sweep, the stream follows all your sweeps, and your jobs that "+
				"are not rows of a sweep. A stream ends after five minutes; reconnect to any node with the id of "+
				"the last event.").
			With(route.Text("job", fmt.Sprintf("id of a job; at most %d jobs and sweeps", maxFollowed)).Repeatable(),
				route.Text("sweep", "name or id of a sweep, or OWNER:NAME").Repeatable()).
			Header(route.Text(lastEventHeader, "id of the last event of an earlier stream with the same query")).
			Answer(route.Answer{Status: http.StatusOK, JSON: userapi.Event{}, Types: []string{live.EventStream}}),
	}
}

// eventSource finds what has changed. It must not use the request, which has ended when the stream begins.
type eventSource interface {
	topics() []watch.Topic
	// changes returns the events since its last call, and the id with which a client continues after all of them.
	changes(ctx context.Context) (events []userapi.Event, id string, err error)
}

func (h *Handlers) followEvents(c *fiber.Ctx) error {
	source, err := h.newEventSource(c)
	if err != nil {
		return err
	}
	return h.Feeds.Open(c, func(ctx context.Context, w *bufio.Writer, flush func() error) {
		sub := h.Hub.Subscribe(source.topics()...)
		defer sub.Close()
		tick := time.NewTicker(live.Heartbeat)
		defer tick.Stop()

		for lastID := ""; !sub.Closed(); {
			begun := time.Now()
			events, id, err := source.changes(ctx)
			if err != nil {
				return // the client connects again, and gets the error if it lasts
			}
			pause := max(minEventPause, live.PauseFactor*time.Since(begun))
			if len(events) > 0 || id != lastID {
				writeEvents(w, events, id)
			}
			if lastID = id; flush() != nil || retry.Sleep(ctx, min(pause, live.Heartbeat)) != nil {
				return
			}
			select {
			case <-ctx.Done():
				return
			case <-sub.C():
			case <-tick.C:
				_, _ = w.WriteString(":\n\n") // errors of w appear in flush
			}
		}
	})
}

// writeEvents gives the id to the last event, so that a client which misses one gets it again.
func writeEvents(w *bufio.Writer, events []userapi.Event, id string) {
	for i, e := range events {
		if i > 0 {
			_ = w.WriteByte('\n')
		}
		data, _ := json.Marshal(e) // it has only texts, whole numbers and times
		fmt.Fprintf(w, "event: %s\ndata: %s\n", e.Type, data)
	}
	fmt.Fprintf(w, "id: %s\n\n", id)
}
