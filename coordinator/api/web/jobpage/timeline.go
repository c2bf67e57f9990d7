package jobpage

import (
	"cmp"
	"fmt"
	"math"
	"time"

	"consort/coordinator/api/page"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/uws"
)

const (
	maxBars    = 10                     // attempts that are drawn; earlier ones are a list
	shortStage = 100 * time.Millisecond // stages that were shorter are not shown
)

// timeline shows when the attempts of a job did what. All bars share one time axis.
type timeline struct {
	Ticks    []tick
	Now      *tick // nil if the job has ended
	Attempts []attemptBar
	Earlier  []attemptBar // without bars
}

// tick is a mark of the time axis. Anchor says which end of the label is at the mark; see SVG.
type tick struct{ X, Label, Anchor string }

// attemptBar is one attempt, or the time in which a job waits for the next one.
type attemptBar struct {
	Number      int // 0 while the job waits
	Site        string
	Phase, Word string
	Stages      []stageBar
	Limit       *stageBar // the time that is left, if it is drawn
	Details     []fact
	LogURL      string // "" for the newest attempt, and if there is no log
}

// stageBar is a stage, with its place in per cent of the time axis.
type stageBar struct {
	Class, Name, X, Width, Duration, From string

	Since time.Time // begin of a stage that has not ended
}

// fact is a name with its value.
type fact struct {
	Name, Value string
	Until       time.Time // ends the value with the time until then; zero: it does not
}

// stageNames have the class and the name of each stage.
var stageNames = map[string][2]string{
	state.StageWaiting: {"wait", "Waiting"}, state.StageStaging: {"staging", "Staging"},
	state.StageBatch: {"batch", "Batch queue"}, state.StageRunning: {"run", "Running"},
	state.StageUpload: {"upload", "Upload"},
}

// timeAxis converts times to positions.
type timeAxis struct{ from, to time.Time }

func (a timeAxis) percent(d time.Duration) float64 {
	return 100 * d.Seconds() / a.to.Sub(a.from).Seconds()
}

func (a timeAxis) x(t time.Time) string { return fmt.Sprintf("%.2f%%", a.percent(t.Sub(a.from))) }

// tick returns a mark whose label does not leave the picture.
func (a timeAxis) tick(t time.Time, label string) tick {
	mark := tick{a.x(t), label, "middle"}
	switch at, half := a.percent(t.Sub(a.from)), halfWidth(label); {
	case at < half:
		mark.Anchor = "start"
	case at > 100-half:
		mark.Anchor = "end"
	}
	return mark
}

func newTimeline(d *jobData) *timeline {
	stages := state.Stages(d.Job.Job, d.attempts)
	drawn := max(0, len(stages)-maxBars)
	if len(stages) == 0 {
		return nil
	}
	l, now := new(timeline), d.now
	if last := stages[len(stages)-1]; len(last) > 0 { // this node's clock can be behind cluster time
		now = laterOf(now, time.UnixMicro(last[len(last)-1].FromUs))
	}
	for i := range drawn {
		l.Earlier = append(l.Earlier, d.bar(i, stages[i], now, timeAxis{now, now.Add(time.Second)}))
	}

	axis, limit := d.axis(stages[drawn:], now)
	for i := drawn; i < len(stages); i++ {
		l.Attempts = append(l.Attempts, d.bar(i, stages[i], now, axis))
	}
	if !d.ended() {
		mark := axis.tick(now, "now")
		l.Now = &mark
	}
	l.Ticks = axis.ticks(now, l.Now != nil)
	l.addLimit(axis, now, limit)
	return l
}

// axis returns the axis for some attempts. limit is the end of the running attempt's run limit, or zero. The axis
// includes it if that leaves enough room for what has happened.
func (d *jobData) axis(stages [][]state.Stage, now time.Time) (axis timeAxis, limit time.Time) {
	for _, attempt := range stages {
		for _, s := range attempt {
			from, to := time.UnixMicro(s.FromUs), now
			if s.ToUs > 0 {
				to = time.UnixMicro(s.ToUs)
			}
			if axis.from.IsZero() {
				axis = timeAxis{from, to}
			}
			axis.to = laterOf(axis.to, to)
			if s.Name == state.StageRunning && s.ToUs == 0 && d.phase() == uws.Executing && d.KnownRunLimit() > 0 {
				limit = from.Add(time.Duration(d.RunLimitLeft()) * time.Second)
			}
		}
	}
	if past := axis.to.Sub(axis.from); limit.After(axis.to) && limit.Sub(axis.to) <= 2*past {
		axis.to = limit
	}
	axis.to = laterOf(axis.to, axis.from.Add(time.Second))
	return axis, limit
}

func laterOf(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// halfWidth returns how much of the axis half a label needs on a phone, in per cent.
func halfWidth(label string) float64 { return float64(len(label)) }

// addLimit adds the time that is left to the running attempt, which is the last one.
func (l *timeline) addLimit(axis timeAxis, now, limit time.Time) {
	if limit.IsZero() {
		return
	}
	running := &l.Attempts[len(l.Attempts)-1]
	left := fact{Name: "Time limit", Value: "in", Until: limit}
	if !limit.After(now) {
		left = fact{Name: "Time limit", Value: "reached"}
	}
	running.Details = append(running.Details, left)
	if limit.After(now) && !limit.After(axis.to) {
		running.Limit = &stageBar{
			Class: "run expected", Name: "Time limit", X: axis.x(now), From: clock(limit, time.Second),
			Width: fmt.Sprintf("%.2f%%", axis.percent(limit.Sub(now))),
		}
	}
}

func (d *jobData) bar(i int, stages []state.Stage, now time.Time, axis timeAxis) attemptBar {
	b := attemptBar{Phase: string(uws.Queued), Word: page.PhaseWord(string(uws.Queued))}
	for _, s := range stages {
		from, to := time.UnixMicro(s.FromUs), now
		if s.ToUs > 0 {
			to = time.UnixMicro(s.ToUs)
		}
		to = laterOf(from, to) // the clock of the leader can be a little ahead
		if s.ToUs > 0 && to.Sub(from) < shortStage {
			continue
		}
		bar := stageBar{
			Class: stageNames[s.Name][0], Name: stageNames[s.Name][1], X: axis.x(from),
			Width: fmt.Sprintf("%.2f%%", axis.percent(to.Sub(from))), Duration: page.Duration(to.Sub(from)),
			From: clock(from, time.Second),
		}
		if s.ToUs == 0 {
			bar.Since = from
		}
		b.Stages = append(b.Stages, bar)
	}
	if i >= len(d.attempts) {
		return b
	}

	a := d.attempts[i]
	b.Number, b.Site = i+1, a.Site
	b.Phase, b.Word = attemptPhase(a)
	b.Details = partFacts(a)
	if f := a.GetFacts(); f != nil && f.ExitCode != nil {
		b.Details = append(b.Details, fact{Name: "Exit code", Value: fmt.Sprint(*f.ExitCode)})
	}
	if d.RaisedMemory != nil {
		had := config.Size(d.Spec.ResourcesWith(a.RaisedMemory).GetMemoryBytes())
		b.Details = append(b.Details, fact{Name: "Memory", Value: had.Text()})
	}
	inNotice := d.phase().Final() && i == len(d.attempts)-1
	if move := jobs.MoveOf(d.attempts, i); move != nil {
		b.Details = append(b.Details, fact{Name: "Moved to", Value: cmp.Or(move.To, "another site")})
		b.Details = append(b.Details, fact{Name: "Reason", Value: move.Reason})
	} else if a.Message != "" && !inNotice {
		b.Details = append(b.Details, fact{Name: "Reason", Value: page.PlainError(a.Message)})
	}
	if a.Epoch == d.Epoch { // its notes and logs are those of the job
		return b
	}
	for _, note := range d.NotesOf(a).Texts() {
		b.Details = append(b.Details, fact{Name: "Note", Value: note})
	}
	if len(a.GetFacts().GetLogs()) > 0 && d.phase() != uws.Archived {
		b.LogURL = logAddress(d.url, a.Epoch, "", 0) + logHead
	}
	return b
}

// attemptPhase returns the phase whose icon an attempt has, and a word for its state.
func attemptPhase(a *state.Attempt) (phase, word string) {
	var p uws.Phase
	switch a.State {
	case state.AttemptCommitted:
		p, word = uws.Completed, "Completed"
	case state.AttemptFailed:
		p, word = uws.Error, failureWords[definition.Class(a.Class)]
	case state.AttemptStopped:
		p, word = uws.Completed, "Saved"
		if a.Checkpoint == nil {
			p, word = uws.Aborted, "Not saved"
		}
	case state.AttemptLost:
		p, word = uws.Error, "Lost"
	case state.AttemptCancelled:
		p, word = uws.Aborted, "Aborted"
	case state.AttemptReturned:
		p, word = uws.Aborted, "Not started"
		if a.Moved {
			p, word = uws.Queued, "Moved"
		}
	case state.AttemptRunning:
		p, word = uws.Executing, "Running"
	case state.AttemptUploading:
		p, word = uws.Executing, "Uploading"
	case state.AttemptSuspended:
		p, word = uws.Suspended, "Suspended"
	case state.AttemptSubmitted:
		p, word = uws.Queued, "Waiting"
	default:
		p, word = uws.Queued, "Preparing"
	}
	return string(p), cmp.Or(word, "Failed")
}

// failureWords are for failures that the code is not to blame for.
var failureWords = map[definition.Class]string{
	definition.ClassSiteTransient: "Site failed", definition.ClassSiteConfig: "Site failed",
	definition.ClassTransfer: "Transfer failed", definition.ClassPreempted: "Preempted", definition.ClassLost: "Lost",
	definition.ClassRunLimit: "Time limit",
}

// tickSteps are the possible distances between two ticks.
var tickSteps = []time.Duration{
	500 * time.Millisecond, time.Second, 2 * time.Second, 5 * time.Second, 10 * time.Second, 15 * time.Second,
	30 * time.Second,
	time.Minute, 2 * time.Minute, 5 * time.Minute, 10 * time.Minute, 15 * time.Minute, 30 * time.Minute,
	time.Hour, 2 * time.Hour, 3 * time.Hour, 6 * time.Hour, 12 * time.Hour, day, 2 * day, 7 * day, 14 * day, 30 * day,
	90 * day,
}

const (
	day      = 24 * time.Hour
	maxTicks = 5
	nowRoom  = 8 // per cent of the axis that the label of the present needs on a phone
)

// ticks returns marks at round times. Those close to the present leave their place to its label.
func (a timeAxis) ticks(now time.Time, withNow bool) []tick {
	step := 365 * day
	for _, s := range tickSteps {
		most := time.Duration(maxTicks)
		if s < time.Minute {
			most = 3 // labels with seconds are longer
		}
		if a.to.Sub(a.from) <= most*s {
			step = s
			break
		}
	}
	var ticks []tick
	for t := a.from.UTC().Truncate(step); !t.After(a.to); t = t.Add(step) {
		if t.Before(a.from) {
			continue
		}
		mark := a.tick(t, clock(t, step))
		if withNow && math.Abs(a.percent(t.Sub(now))) < nowRoom+halfWidth(mark.Label) {
			mark.Label = ""
		}
		ticks = append(ticks, mark)
	}
	return ticks
}

// clock returns a time in UTC as precisely as the distance to the next one needs. Midnight is a date.
func clock(t time.Time, step time.Duration) string {
	t = t.UTC()
	switch {
	case step < time.Second:
		return t.Format("15:04:05.0")
	case step < time.Minute:
		return t.Format("15:04:05")
	case step >= day || t.Hour() == 0 && t.Minute() == 0:
		return t.Format("2 Jan")
	}
	return t.Format("15:04")
}
