// Package queuestatus describes the batch queues of a site for people. The coordinators and "consort-agent status" use
// the same words. The scheduler decides by siteapi.BatchQueue itself.
package queuestatus

import (
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"consort/shared/config"
	"consort/shared/siteapi"
	"consort/shared/usertext"
)

// The values of Status.State.
const (
	Free    = "free" // a small job would start now
	Busy    = "busy"
	Unknown = "unknown"
)

// Limits for what a site reports.
const (
	maxName    = 64 // letters
	maxCount   = 1 << 24
	maxSeconds = 366 * 24 * 3600
)

// Status is the state of one batch queue. It converts to userapi.QueueStatus, which explains the fields.
type Status struct {
	Partition          string `json:"partition,omitempty"`
	State              string `json:"state"`
	Cores              int    `json:"cores"`
	IdleCores          *int   `json:"idleCores,omitempty"`
	UsualWaitSeconds   *int64 `json:"usualWaitSeconds,omitempty"`
	LongestWaitSeconds int64  `json:"longestWaitSeconds,omitempty"`
	Text               string `json:"text"`
}

// Of describes a report that was made some time ago.
func Of(q *siteapi.BatchQueue, age time.Duration) Status {
	s := Status{Partition: printable(q.Partition), Cores: bounded(q.Cores, maxCount)}
	if !q.IsIdleUnknown {
		s.IdleCores = new(idleRoom(q).Cores)
	}
	if len(q.Starts) > 0 {
		s.UsualWaitSeconds = new(bounded(q.UsualWaitSeconds, maxSeconds))
	}
	if q.Waiting > 0 {
		s.LongestWaitSeconds = bounded(q.LongestWaitSeconds, maxSeconds) + int64(age.Seconds())
	}

	isSmall := func(size siteapi.JobSize) bool { return size.Cores <= 1 && size.GPUs == 0 }
	switch {
	case slices.ContainsFunc(q.Blocked, isSmall):
		s.State = Busy
	case q.IsIdleUnknown && max(s.LongestWaitSeconds, q.UsualWaitSeconds) <= int64(siteapi.Soon.Seconds()):
		s.State = Unknown
	case q.IsIdleUnknown || *s.IdleCores == 0:
		s.State = Busy
	default:
		s.State = Free
	}

	s.Text = s.coresText(q) + s.waitsText()
	return s
}

// InUse returns the reports about the queues to which a site's rules send jobs. The batch system's default partition can
// be idle while those are full.
func InUse(poll *siteapi.PollRequest) (used []siteapi.BatchQueue) {
	if len(poll.Accepts) == 0 {
		return poll.Queues
	}
	for i, q := range poll.Queues {
		if slices.ContainsFunc(poll.Accepts, func(rule siteapi.AcceptRule) bool { return rule.Queue == i }) {
			used = append(used, q)
		}
	}
	return used
}

// All describes the reports of a site. Reports that read the same are listed once.
func All(queues []siteapi.BatchQueue, age time.Duration) (all []Status) {
	for i := range queues {
		s := Of(&queues[i], age)
		if !slices.ContainsFunc(all, func(other Status) bool { return other.Text == s.Text }) {
			all = append(all, s)
		}
	}
	return all
}

// FreeRoom returns the part of a site's offer in which jobs would start now, as far as its reports tell. Partitions can
// share nodes, so their idle room is not added up.
func FreeRoom(offered siteapi.Capacity, queues []siteapi.BatchQueue, age time.Duration) siteapi.Capacity {
	if len(queues) == 0 {
		return offered
	}

	var idle siteapi.Capacity
	for i := range queues {
		switch Of(&queues[i], age).State {
		case Unknown:
			return offered
		case Free:
			room := idleRoom(&queues[i])
			idle.Cores = max(idle.Cores, room.Cores)
			idle.GPUs = max(idle.GPUs, room.GPUs)
		}
	}
	if idle.Cores == 0 {
		return siteapi.Capacity{}
	}

	offered.Slots = min(offered.Slots, idle.Cores)
	offered.Cores = min(offered.Cores, idle.Cores)
	offered.GPUs = min(offered.GPUs, idle.GPUs)
	return offered
}

// idleRoom returns the idle cores and GPUs.
func idleRoom(q *siteapi.BatchQueue) (room siteapi.Capacity) {
	for _, kind := range q.Idle {
		nodes := bounded(kind.Count, maxCount)
		room.Cores += nodes * bounded(kind.Cores, maxCount)
		room.GPUs += nodes * bounded(kind.GPUs, maxCount)
	}
	return room
}

func (s *Status) coresText(q *siteapi.BatchQueue) string {
	where := ""
	if s.Partition != "" {
		where = " in " + s.Partition
	}
	if s.IdleCores == nil && q.IsResting {
		return "idle cores" + where + " are checked only while jobs are waiting"
	}
	if s.IdleCores == nil {
		return "the batch system does not report idle cores" + where
	}

	text := fmt.Sprintf("%d of %d cores idle%s", *s.IdleCores, s.Cores, where)
	switch {
	case *s.IdleCores == 0 || s.State != Busy:
		return text
	case len(q.Turnover) > 0:
		return text + ", but only some recent jobs have started on them"
	}
	return text + ", but jobs do not start on them"
}

func (s *Status) waitsText() (text string) {
	if s.UsualWaitSeconds != nil {
		text += ", recent jobs waited " + WaitText(*s.UsualWaitSeconds)
	}
	if s.LongestWaitSeconds > 0 {
		text += ", a job has been waiting for " + WaitText(s.LongestWaitSeconds)
	}
	return text
}

// WaitText returns a wait such as "40 s" or "2 h 5 m".
func WaitText(seconds int64) string {
	wait := time.Duration(seconds) * time.Second
	if wait >= 10*time.Minute {
		wait = wait.Truncate(time.Minute)
	}
	return config.Duration(wait).Text()
}

func bounded[T int | int64](n, limit T) T { return min(max(0, n), limit) }

func printable(name string) string {
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return unicode.ReplacementChar
		}
		return r
	}, usertext.Shorten(name, maxName))
}
