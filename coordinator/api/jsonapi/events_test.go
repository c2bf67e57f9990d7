package jsonapi_test

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"testing"
	"time"

	"consort/coordinator/coordtest"
	"consort/shared/userapi"
)

// stream reads server-sent events as a browser does.
type stream struct {
	c     *contract
	lines *bufio.Scanner
	id    string // of the last event
	close func()
}

// follow returns when the server has read the state for the first time.
func (c *contract) follow(query, lastID string) *stream {
	c.T.Helper()
	ctx, cancel := context.WithTimeout(c.T.Context(), 2*time.Minute)
	r, _ := http.NewRequestWithContext(ctx, "GET", c.URL+"/api/v1/events"+query, nil)
	r.Header.Set("Authorization", "Bearer "+c.token)
	r.Header.Set("Last-Event-ID", lastID)
	answer, err := c.Client.Do(r)
	if err != nil || answer.StatusCode != 200 || answer.Header.Get("Content-Type") != "text/event-stream" {
		c.T.Fatalf("follow %s: %v, %v; want an event stream", query, answer, err)
	}
	c.answered["get /events 200"] = true
	s := &stream{c: c, lines: bufio.NewScanner(answer.Body), close: func() { cancel(); answer.Body.Close() }}
	c.T.Cleanup(s.close)
	return s
}

func (s *stream) next() (e userapi.Event) {
	s.c.T.Helper()
	name := ""
	for s.lines.Scan() {
		switch field, text, _ := strings.Cut(s.lines.Text(), ": "); {
		case field == "event":
			name = text
		case field == "id":
			s.id = text
		case field == "data":
			s.c.validate([]byte(text), "components", "schemas", "Event")
			_ = json.Unmarshal([]byte(text), &e)
		case field == "" && e.Type != name:
			s.c.T.Fatalf("an event is called %q, and has the type %q", name, e.Type)
		case field == "" && name != "":
			return e
		}
	}
	s.c.T.Fatalf("the stream ended before the next event: %v", s.lines.Err())
	return e
}

// want reads events until one has a state: a phase, or "gone". All must be about the same job or sweep.
func (s *stream) want(id, state string) {
	s.c.T.Helper()
	for {
		e := s.next()
		if e.ID != id {
			s.c.T.Fatalf("an event of %s %s came, want %s of %s", e.Type, e.ID, state, id)
		}
		if e.Type == state || e.Job != nil && e.Job.Phase == state || e.Sweep != nil && e.Sweep.Phase == state {
			return
		}
	}
}

func (c *contract) submitSweep() string {
	c.T.Helper()
	a := c.call(201, "POST /sweeps", `{"name":"scan","definition":"trial","each":[{"name":"number","text":"1,2"}]}`)
	return parse[userapi.SweepChange](c.T, a).Sweep.ID
}

func TestEventsOfNamedJobs(t *testing.T) {
	c := newContract(t)
	a, b, d := c.create(`{"definition":"trial"}`).ID, c.create(`{"definition":"trial"}`).ID, c.create(`{"definition":"trial"}`).ID
	query := "?job=" + a + "&job=" + b + "&job=" + d
	s := c.follow(query, "")
	for _, id := range []string{a, b, d} {
		s.want(id, "PENDING")
	}
	c.call(200, "POST /jobs/"+a+"/run", "")
	c.complete(a)
	s.want(a, "COMPLETED")
	s.close()

	c.call(200, "POST /jobs/"+b+"/abort", "")
	c.call(204, "DELETE /jobs/"+d, "")
	s = c.follow(query, s.id)
	s.want(b, "ABORTED") // and nothing of a, which has not changed
	s.want(d, "gone")

	c.WantWords(c.call(404, "GET /events"+query, "").Text(), d)
	c.WantWords(c.as(coordtest.Bob).call(404, "GET /events?job="+a, "").Text(), "there is no job")
	c.call(400, "GET /events?job="+a, "", "Last-Event-ID", s.id)
	c.call(400, "GET /events?job="+a+strings.Repeat("&job="+a, 200), "")
}

func TestEventsOfSweep(t *testing.T) {
	c := newContract(t)
	id := c.submitSweep()
	s := c.follow("?sweep=scan", "")
	s.want(id, "QUEUED")
	c.call(204, "POST /sweeps/scan/abort", "")
	s.want(id, "ABORTED")
	c.call(204, "DELETE /sweeps/scan", "")
	s.want(id, "gone")
}

// TestEventsOfAllOwnJobs uses the operator, who may read the jobs of others.
func TestEventsOfAllOwnJobs(t *testing.T) {
	alice := newContract(t)
	c := alice.as(coordtest.Operator)
	old, open := c.create(`{"definition":"trial"}`).ID, c.create(`{"definition":"trial"}`).ID
	c.call(200, "POST /jobs/"+old+"/abort", "")
	s := c.follow("", "")
	s.want(open, "PENDING")

	alice.create(`{"definition":"trial"}`)
	later := c.create(`{"definition":"trial"}`).ID
	s.want(later, "PENDING")
	c.call(204, "DELETE /jobs/"+later, "")
	s.want(later, "gone")
	c.call(200, "POST /jobs/"+open+"/abort", "")
	s.want(open, "ABORTED")
	sweep := c.submitSweep()
	s.want(sweep, "QUEUED") // and nothing of the jobs of its rows
	c.call(204, "POST /sweeps/scan/abort", "")
	s.want(sweep, "ABORTED")
	s.close()

	missed := c.create(`{"definition":"trial"}`).ID
	c.call(200, "POST /jobs/"+missed+"/abort", "")
	s = c.follow("", s.id)
	for e := s.next(); e.ID != missed; e = s.next() {
		if e.ID != open && e.ID != sweep { // those that ended last may come again
			t.Fatalf("the resumed stream has %s %s, want %s", e.Type, e.ID, missed)
		}
	}
}

func TestEventsEndWithToken(t *testing.T) {
	alice := newContract(t)
	token := parse[userapi.Token](t, alice.call(201, "POST /tokens", "{}"))
	id := alice.create(`{"definition":"trial"}`).ID
	s := alice.as(token.Token).follow("?job="+id, "")
	s.want(id, "PENDING")
	alice.call(204, "DELETE /tokens/"+token.ID, "")
	alice.call(200, "POST /jobs/"+id+"/abort", "")
	for s.lines.Scan() {
		if s.lines.Text() != "" && s.lines.Text() != ":" {
			t.Errorf("the stream of a revoked token has %q, want its end", s.lines.Text())
		}
	}
	if err := s.lines.Err(); err != nil {
		t.Errorf("the stream did not end: %v", err)
	}
}
