package attention

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/userapi"
)

const (
	// manyFailures is how many jobs of a code must fail in a row because of a site. A single failure can be chance.
	manyFailures = 3
	// forgetAfter is how long the last failure counts.
	forgetAfter = day
)

// Attempts learns from the ends of attempts. All nodes see them, so a new leader knows the same. Only the leader counts
// them, so that the sum of the nodes' metrics is right.
type Attempts struct {
	counting atomic.Bool
	ended    *prometheus.CounterVec
	failures *prometheus.CounterVec
	stages   *prometheus.HistogramVec

	mu      sync.Mutex
	streaks map[codeAtSite]*streak
	worked  map[string]time.Time // by code: when a job last completed, at any site
}

type codeAtSite struct{ site, code string }

// streak has the failures of a code at a site since the code last ran there.
type streak struct {
	causes   []string // the first manyFailures different ones; see causeOf
	software bool     // the site could not provide the software
	certain  bool     // a failure was not only an exit code that the code calls transient
	message  string   // of the last failure
	first    time.Time
	last     time.Time
}

// classes are the values of the label class. Agents can send others.
var classes = []definition.Class{
	definition.ClassUser, definition.ClassDefinition, definition.ClassSiteTransient, definition.ClassSiteConfig,
	definition.ClassTransfer, definition.ClassPreempted, definition.ClassLost, definition.ClassQuota,
	definition.ClassCredential, definition.ClassRunLimit, otherClass,
}

const otherClass = "other"

// movedOutcome is the label outcome of an attempt that was returned because another site could start its job.
const movedOutcome = "moved"

// NewAttempts returns an Attempts that has seen nothing.
func NewAttempts() *Attempts {
	a := &Attempts{
		streaks: map[codeAtSite]*streak{}, worked: map[string]time.Time{},
		ended: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "consort_attempts_total",
			Help: "Attempts that ended while this node was the leader."}, []string{"outcome"}),
		failures: prometheus.NewCounterVec(prometheus.CounterOpts{Name: "consort_attempt_failures_total",
			Help: "Attempts that failed or were lost while this node was the leader."}, []string{"class"}),
		stages: prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "consort_attempt_stage_seconds",
			Help:    "Time that ended attempts spent in each stage.",
			Buckets: []float64{0.1, 1, 5, 15, 60, 300, 900, 3600, 4 * 3600, 24 * 3600, 7 * 24 * 3600}}, []string{"stage"}),
	}
	// Prometheus sees an increase only in a series that existed before.
	for _, outcome := range []string{
		state.AttemptCommitted, state.AttemptFailed, state.AttemptLost, state.AttemptCancelled, state.AttemptReturned,
		state.AttemptStopped, movedOutcome,
	} {
		a.ended.WithLabelValues(outcome)
	}
	for _, class := range classes {
		a.failures.WithLabelValues(string(class))
	}
	for _, stage := range []string{
		state.StageWaiting, state.StageStaging, state.StageBatch, state.StageRunning, state.StageUpload,
	} {
		a.stages.WithLabelValues(stage)
	}
	return a
}

// Ended takes an attempt of a code that has ended, and the owner of its job. It does not block.
func (a *Attempts) Ended(code, owner string, ended *state.Attempt) {
	if ids.IsPersonal(ended.Site) {
		return
	}
	if a.counting.Load() {
		a.count(ended)
	}
	class, at := definition.Class(ended.Class), codeAtSite{ended.Site, code}
	a.mu.Lock()
	defer a.mu.Unlock()
	if ended.State == state.AttemptCommitted {
		a.worked[code] = time.UnixMicro(ended.ClosedUs)
	}
	switch {
	case ended.State == state.AttemptFailed && state.IsFaultOfSite(class):
		if a.streaks[at] == nil {
			a.streaks[at] = &streak{first: time.UnixMicro(ended.ClosedUs)}
		}
		a.streaks[at].add(owner, ended)
	case ended.State == state.AttemptCommitted, ended.Checkpoint != nil,
		ended.State == state.AttemptFailed && ended.RunningUs > 0 &&
			(class == definition.ClassUser || class == definition.ClassDefinition):
		delete(a.streaks, at) // the site has done its part
	}
}

func (a *Attempts) count(ended *state.Attempt) {
	outcome := ended.State
	if ended.Moved {
		outcome = movedOutcome
	}
	a.ended.WithLabelValues(outcome).Inc()

	if ended.State == state.AttemptFailed || ended.State == state.AttemptLost {
		class := ended.Class
		if !slices.Contains(classes, definition.Class(class)) {
			class = otherClass
		}
		a.failures.WithLabelValues(class).Inc()
	}
	for _, stage := range state.Stages(new(state.Job), []*state.Attempt{ended})[0] {
		a.stages.WithLabelValues(stage.Name).Observe(float64(stage.ToUs-stage.FromUs) / 1e6)
	}
}

// causeOf returns what the failures have in common that count as one: their job, or their owner if their inputs or
// their size were the cause. One user's bad URLs and oversized jobs say nothing about the site.
func causeOf(owner string, failed *state.Attempt) string {
	if failed.IsAboutJob() {
		return "jobs of " + owner
	}
	return failed.Job
}

func (s *streak) add(owner string, failed *state.Attempt) {
	if cause := causeOf(owner, failed); len(s.causes) < manyFailures && !slices.Contains(s.causes, cause) {
		s.causes = append(s.causes, cause)
	}
	s.last = time.UnixMicro(failed.ClosedUs)
	const notStarted = 126 // the exit code if the site cannot start the code
	exit := failed.Facts.GetExitCode()
	s.certain = s.certain || failed.Class != string(definition.ClassSiteTransient) || exit == 0 || exit == notStarted
	if isSoftware := failed.FailureCode() == siteapi.FailureSoftware; isSoftware || !s.software {
		s.software, s.message = isSoftware, oneLine(failed.Message)
	}
}

// lines returns the lines about failures, by site. It forgets old failures. The exit codes of a code count only if it
// works at another site meanwhile.
func (a *Attempts) lines(now time.Time) map[string][]userapi.Attention {
	a.mu.Lock()
	defer a.mu.Unlock()
	maps.DeleteFunc(a.streaks, func(_ codeAtSite, s *streak) bool { return now.Sub(s.last) > forgetAfter })
	maps.DeleteFunc(a.worked, func(_ string, last time.Time) bool { return now.Sub(last) > forgetAfter })
	bySite := map[string][]userapi.Attention{}
	for at, s := range a.streaks {
		if s.software || len(s.causes) == manyFailures && (s.certain || a.worked[at.code].After(s.first)) {
			bySite[at.site] = append(bySite[at.site], s.line(at))
		}
	}
	return bySite
}

func (s *streak) line(at codeAtSite) userapi.Attention {
	line := userapi.Attention{
		Kind: kindSiteFailing, Urgency: userapi.Now, Site: at.site, Code: at.code, Link: help + "jobs-fail-at-a-site",
		Title: fmt.Sprintf("jobs of %s fail at site %s", at.code, at.site),
		Effect: fmt.Sprintf("These jobs have been failing there since %s; jobs that may be retried go to other "+
			"sites. The last error: %s",
			dateText(s.first), s.message),
		Action: fmt.Sprintf(`At the site, run "consort-agent doctor". To keep jobs away until it is repaired, run `+
			`"consort site drain %s".`,
			at.site),
	}
	if s.software {
		line.Kind = kindSiteSoftware
		line.Title = fmt.Sprintf("the software of %s is broken at site %s", at.code, at.site)
	}
	return line
}
