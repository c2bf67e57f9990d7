package jsonapi

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/coordinator/watch"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// maxFollowed limits the jobs and sweeps that one stream names.
const maxFollowed = 200

// newEventSource returns the source that a request asks for, at the place of its Last-Event-ID.
func (h *Handlers) newEventSource(c *fiber.Ctx) (eventSource, error) {
	pairs, err := request.Query(c)
	if err != nil {
		return nil, err
	}
	if len(pairs) > maxFollowed {
		return nil, httperror.BadRequest(fmt.Sprintf(
			"a stream can follow at most %d jobs and sweeps; leave out the parameters job and sweep to follow all "+
				"of yours", maxFollowed))
	}
	r := eventReader{h, request.Principal(c), request.Base(c)}
	last := c.Get(lastEventHeader)
	if len(pairs) == 0 {
		marks, err := parseEventID(last, 2)
		if err != nil {
			return nil, err
		}
		return newOwnSource(r, marks, last == ""), h.Guard.Allow(r.p, auth.ListJobs, auth.Cluster)
	}

	source := &namedSource{eventReader: r}
	if source.versions, err = parseEventID(last, len(pairs)); err != nil {
		return nil, err
	}
	for _, pair := range pairs {
		s := subject{isSweep: strings.EqualFold(pair.Name, "sweep"), id: pair.Value}
		switch e, err := r.read(request.Context(c), s); {
		case err == nil:
			s.id = e.ID
		case last == "" || !isGone(err): // otherwise it was there for the earlier stream
			return nil, err
		}
		source.subjects = append(source.subjects, s)
	}
	return source, nil
}

// parseEventID returns the n numbers of an id; zeros for none.
func parseEventID(id string, n int) ([]uint64, error) {
	numbers := make([]uint64, n)
	if id == "" {
		return numbers, nil
	}
	parts := strings.Split(id, ".")
	for i, part := range parts {
		number, err := strconv.ParseUint(part, 36, 64)
		if err != nil || len(parts) != n {
			return nil, httperror.BadRequest(lastEventHeader + " is not from a stream with this query; leave that " +
				"header out to start a new stream")
		}
		numbers[i] = number
	}
	return numbers, nil
}

func formatEventID(numbers []uint64) string {
	parts := make([]string, len(numbers))
	for i, n := range numbers {
		parts[i] = strconv.FormatUint(n, 36)
	}
	return strings.Join(parts, ".")
}

func isGone(err error) bool {
	return httperror.Classify(err).Status == http.StatusNotFound || auth.IsLapsed(err)
}

// eventReader makes the events for one caller.
type eventReader struct {
	h    *Handlers
	p    auth.Principal
	base string
}

// subject is a job or sweep that a stream follows.
type subject struct {
	isSweep bool
	id      string
}

func (r eventReader) read(ctx context.Context, s subject) (userapi.Event, error) {
	if s.isSweep {
		record, err := r.h.Sweeps.Head(ctx, r.p, s.id)
		if err != nil {
			return userapi.Event{}, err
		}
		return r.sweepEvent(record), nil
	}
	j, err := r.h.Jobs.Head(ctx, r.p, "", s.id)
	if err = httperror.HideForbidden(err); isGone(err) {
		return userapi.Event{}, auth.Hide(err, httperror.NotFound(fmt.Sprintf("there is no job %.40q", s.id)))
	} else if err != nil {
		return userapi.Event{}, err
	}
	return r.jobEvent(j), nil
}

func (r eventReader) jobEvent(j *state.Job) userapi.Event {
	return userapi.Event{Type: "job", ID: j.Id, Version: j.Version, Job: new(r.h.summaryView(r.p, r.base, j))}
}

func (r eventReader) sweepEvent(record *state.Sweep) userapi.Event {
	return userapi.Event{Type: "sweep", ID: record.Id, Version: record.Version, Sweep: new(r.h.Sweeps.Summary(r.p, record))}
}

func goneEvent(id string) userapi.Event { return userapi.Event{Type: "gone", ID: id} }

// namedSource follows the jobs and sweeps of a query. Its ids are their versions, which are the same at all nodes.
type namedSource struct {
	eventReader
	subjects []subject
	versions []uint64 // that the client has
}

// goneVersion is the version of what is gone.
const goneVersion = math.MaxUint64

func (s *namedSource) topics() (all []watch.Topic) {
	for _, one := range s.subjects {
		all = append(all, watch.Job(one.id))
	}
	return all
}

func (s *namedSource) changes(ctx context.Context) (events []userapi.Event, id string, err error) {
	for i, one := range s.subjects {
		e, err := s.read(ctx, one)
		version := e.Version
		if err != nil && isGone(err) {
			e, version = goneEvent(one.id), goneVersion
			err = s.h.Guard.Allow(s.p, auth.ListJobs, auth.Cluster) // after a logout, it is the token that is gone
		}
		if err != nil {
			return nil, "", err
		}
		if version != s.versions[i] {
			events, s.versions[i] = append(events, e), version
		}
	}
	return events, formatEventID(s.versions), nil
}

// ownSource follows the caller's jobs and sweeps until they have ended. Its ids are the times of the last end of a job
// and of a sweep, by the clock of the log. A resumed stream begins with all that have not ended before these times.
type ownSource struct {
	eventReader
	jobs, sweeps ownList
}

func newOwnSource(r eventReader, marks []uint64, isNew bool) *ownSource {
	s := &ownSource{eventReader: r}
	s.jobs = ownList{visitAll: s.listJobs, lastEndUs: marks[0], skipsEnded: isNew}
	s.sweeps = ownList{visitAll: s.listSweeps, lastEndUs: marks[1], skipsEnded: isNew}
	return s
}

// ownList is what a client knows of its jobs, or of its sweeps.
type ownList struct {
	visitAll   func(context.Context, func(ownEntry)) error // the newest first
	lastEndUs  uint64                                      // it has all that ended before
	versions   map[string]uint64                           // of the others, by their ids
	skipsEnded bool                                        // it is new, and does not want what has ended so far
}

// ownEntry is a job or sweep of an ownSource.
type ownEntry struct {
	id      string
	version uint64
	endedUs uint64 // 0: it has not ended
	event   func() userapi.Event
}

func (s *ownSource) topics() []watch.Topic { return []watch.Topic{watch.Owner(s.p.Owner())} }

func (s *ownSource) changes(ctx context.Context) (events []userapi.Event, id string, err error) {
	for _, list := range []*ownList{&s.jobs, &s.sweeps} {
		more, err := list.changes(ctx)
		if err != nil {
			return nil, "", err
		}
		events = append(events, more...)
	}
	return events, formatEventID([]uint64{s.jobs.lastEndUs, s.sweeps.lastEndUs}), nil
}

// changes returns the events that bring the client up to date, those of the oldest entries first.
func (l *ownList) changes(ctx context.Context) (events []userapi.Event, err error) {
	old := *l
	l.versions, l.skipsEnded = map[string]uint64{}, false
	err = l.visitAll(ctx, func(e ownEntry) {
		known, hasEnded := old.versions[e.id], e.endedUs != 0
		delete(old.versions, e.id) // what remains there is gone
		if hasEnded && e.endedUs < old.lastEndUs {
			return
		}
		l.versions[e.id], l.lastEndUs = e.version, max(l.lastEndUs, e.endedUs)
		if known != e.version && !(hasEnded && old.skipsEnded) {
			events = append(events, e.event())
		}
	})
	slices.Reverse(events)
	for id := range old.versions {
		events = append(events, goneEvent(id))
	}
	return events, err
}

func (s *ownSource) listJobs(ctx context.Context, visit func(ownEntry)) error {
	query := jobs.Query{Owner: s.p.Owner(), WithoutRows: true}
	for _, phase := range uws.Phases {
		query.Phases = append(query.Phases, string(phase))
	}
	return s.h.Jobs.List(ctx, s.p, query, func(j *state.Job) error {
		e := ownEntry{id: j.Id, version: j.Version, event: func() userapi.Event { return s.jobEvent(j) }}
		if uws.Phase(j.Phase).Final() {
			e.endedUs = uint64(max(j.EndedUs, j.CreatedUs))
		}
		visit(e)
		return nil
	})
}

func (s *ownSource) listSweeps(ctx context.Context, visit func(ownEntry)) error {
	all, err := s.h.Sweeps.List(ctx, s.p, 0, math.MaxInt)
	for _, r := range all {
		if r.Owner == s.p.Owner() {
			visit(ownEntry{r.Id, r.Version, uint64(r.EndedUs), func() userapi.Event { return s.sweepEvent(r) }})
		}
	}
	return err
}
