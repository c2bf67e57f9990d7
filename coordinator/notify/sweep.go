package notify

import (
	"errors"
	"fmt"
	"strings"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/userapi"
)

// readSweep reads a sweep, nil if it was deleted.
func readSweep(v *state.View, id string) (*state.Sweep, error) {
	s, err := v.Sweep(id)
	if errors.Is(err, state.ErrNotFound) || err == nil && !s.IsVisible() {
		return nil, nil
	}
	return s, err
}

func sweepURL(pages string, s *state.Sweep) string { return pages + "/sweeps/" + s.Id }

// sweepOutcome returns, for example, "2 failed, 198 completed".
func sweepOutcome(s *state.Sweep) string {
	var parts []string
	add := func(n uint32, word string) {
		if n > 0 {
			parts = append(parts, fmt.Sprintf("%d %s", n, word))
		}
	}
	add(s.Counts.GetHeld(), "held")
	add(s.Counts.GetFailed(), "failed")
	add(s.Counts.GetAborted(), "aborted")
	add(s.Counts.GetCompleted(), "completed")
	add(s.WithoutJob(), "not started")
	return strings.Join(parts, ", ")
}

// sweepsText returns the mail about sweeps, without its end.
func sweepsText(sweeps []*state.Sweep, pages string) (subject, body string) {
	var b strings.Builder
	for _, s := range sweeps[:min(len(sweeps), maxListed)] {
		fmt.Fprintf(&b, "Your sweep %s of %s is done: %s.\n\n", s.Name, s.Definition, sweepOutcome(s))
		fmt.Fprintf(&b, "  %s\n  consort sweep table %s\n", sweepURL(pages, s), s.Name)
		if s.Counts.GetFailed() > 0 {
			fmt.Fprintf(&b, "  consort sweep retry %s\n", s.Name)
		}
		b.WriteString("\n")
	}
	if more := len(sweeps) - maxListed; more > 0 {
		fmt.Fprintf(&b, "and %d more: %s/jobs\n\n", more, pages)
	}

	if len(sweeps) == 1 {
		return fmt.Sprintf("Consort: sweep %s is done: %s", sweeps[0].Name, sweepOutcome(sweeps[0])), b.String()
	}
	return fmt.Sprintf("Consort: %d sweeps are done", len(sweeps)), b.String()
}

// textWithSweeps returns the mail about sweeps, and the jobs that were done at the same time.
func (d *digest) textWithSweeps(pages string) (subject, body string) {
	subject, body = sweepsText(d.sweeps, pages)
	if d.total == 0 {
		return subject, body + "-- \nYou asked for this email when you submitted the sweep. To get no email for " +
			"future sweeps, leave out --notify, or\nclear \"Mail me when it is done\" in the form.\n"
	}
	jobsSubject, jobsBody := d.jobsText(pages)
	return subject + ";" + strings.TrimPrefix(jobsSubject, "Consort:"), body + jobsBody
}

func sweepEvent(n *command.Notice, s *state.Sweep, pages string) *Event {
	c, phase := s.Counts, string(s.Phase())
	return &Event{
		Type: "sweep." + strings.ToLower(phase), Timestamp: state.Time(n.SinceUs),
		Data: EventJob{
			ID: s.Id, URL: sweepURL(pages, s), Phase: phase, Definition: s.Definition, Version: s.DefinitionVersion,
			Created: state.Time(s.CreatedUs), Ended: state.Time(s.EndedUs), Name: s.Name,
			Counts: &userapi.SweepCounts{
				Rows: int(s.Rows), Held: int(c.GetHeld()), Completed: int(c.GetCompleted()), Failed: int(c.GetFailed()),
				Aborted: int(c.GetAborted()), Waiting: int(s.WithoutJob()),
			},
		},
	}
}
