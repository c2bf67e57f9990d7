package outlook

import (
	"maps"
	"slices"
	"time"

	"consort/shared/siteapi"
)

const (
	// memoryTime is how long starts, run times and expired blocks are remembered.
	memoryTime = 24 * time.Hour
	// sampleSize is how many waits are remembered, and how many run times of each code.
	sampleSize = 9
	// endDelay is how much later than the start of the next job the end of a job may be noticed.
	endDelay = time.Second
	// lingerTime is how long the room of an ended job stays available at a site where new room is hard to get.
	lingerTime = 5 * time.Second
)

// history is what the starts and ends of the site's jobs have shown.
//
// A job starts either in a vacancy, which is the room that another job of the site has left, or in new room. Only a
// start in new room shows that idle nodes are of use: a vacancy is also available under a limit of the account.
type history struct {
	starts     []start // the newest first
	startCount uint64
	waits      []time.Duration
	runs       map[string]runTimes // by Job.Code

	ended     []Job // since the last answer about the nodes
	vacancies []Job // ended jobs whose room no job has taken; the oldest first
	unpaired  []Job // jobs that have started within endDelay, and found no vacancy

	isPrompt bool          // the last start in new room was prompt
	passesOn bool          // vacancies go to the site's next jobs
	gap      time.Duration // how long that took the last time
}

// start is the latest start of a size.
type start struct {
	size      siteapi.JobSize
	at        time.Time
	wait      time.Duration
	inNewRoom time.Time // the latest such start
}

// runTimes are the latest run times of a code.
type runTimes struct {
	sample  []time.Duration
	lastEnd time.Time
}

func addToSample(sample []time.Duration, d time.Duration) []time.Duration {
	sample = append(sample, d)
	return sample[max(0, len(sample)-sampleSize):]
}

// wait returns how long a job has waited for its start.
func (j *Job) wait() time.Duration { return max(0, j.Started.Sub(j.Ready)) }

func (q *Queue) startOf(size siteapi.JobSize) int {
	return slices.IndexFunc(q.starts, func(s start) bool { return s.size == size })
}

func (q *Queue) noteStart(j Job) {
	latest := start{size: j.size(), at: j.Started, wait: j.wait()}
	if i := q.startOf(latest.size); i >= 0 {
		latest.inNewRoom = q.starts[i].inNewRoom
		q.starts = slices.Delete(q.starts, i, i+1)
	}
	q.starts = slices.Insert(q.starts, 0, latest)
	q.starts = q.starts[:min(len(q.starts), siteapi.MaxKinds)]
	q.startCount++
	q.waits = addToSample(q.waits, j.wait())

	if j.IsPacked || j.wait() <= siteapi.Soon {
		q.passesOn = true
	}

	missing := j.Demand.Total.Cores
	for len(q.vacancies) > 0 {
		left := q.vacancies[0]
		q.vacancies = q.vacancies[1:]
		missing -= left.Demand.Total.Cores
		if missing <= 0 {
			q.noteHandover(left, j)
			return
		}
	}
	q.unpaired = append(q.unpaired, j)
}

func (q *Queue) noteEnd(j Job) {
	if q.runs == nil {
		q.runs = map[string]runTimes{}
	}
	q.runs[j.Code] = runTimes{addToSample(q.runs[j.Code].sample, max(0, j.Ended.Sub(j.Started))), j.Ended}
	q.ended = append(q.ended, j)

	q.judgeStarts(j.Ended)
	i := slices.IndexFunc(q.unpaired, func(next Job) bool {
		return next.Demand == j.Demand && next.Started.After(j.Started)
	})
	if i < 0 {
		q.vacancies = append(q.vacancies, j)
		return
	}
	q.noteHandover(j, q.unpaired[i])
	q.unpaired = slices.Delete(q.unpaired, i, i+1)
}

// noteHandover notes that a job has started in the room of another one.
func (q *Queue) noteHandover(left, next Job) {
	q.gap = next.Started.Sub(later(left.Ended, next.Ready))

	// Where each job waits long although nodes are idle, a start follows an end only by chance.
	if q.gap <= q.patience() && !q.isBlocked(next.Started, next.size()) {
		q.passesOn = true
	}
}

// judgeStarts draws the conclusions from the starts in new room.
func (q *Queue) judgeStarts(now time.Time) {
	for len(q.unpaired) > 0 && now.Sub(q.unpaired[0].Started) >= endDelay {
		j := q.unpaired[0]
		q.unpaired = q.unpaired[1:]

		if i := q.startOf(j.size()); i >= 0 {
			q.starts[i].inNewRoom = j.Started
		}
		q.isPrompt = j.wait() <= siteapi.Soon
		q.passesOn = q.isPrompt || j.IsPacked
		if q.isPrompt {
			q.unblock(j.size())
		}
	}
}

// judgeVacancies drops the vacancies that are lost, and those that the batch system lists as idle room by now.
func (q *Queue) judgeVacancies(now time.Time, nodes Nodes, pending []*followed) {
	q.vacancies = slices.DeleteFunc(q.vacancies, func(left Job) bool {
		if now.Sub(left.Ended) <= q.patience() {
			return false
		}

		isSettled := nodes.Asked.Sub(left.Ended) > q.patience()
		isTaken := isSettled && !room(nodes.Idle).fits(left.Demand)
		isDenied := slices.ContainsFunc(pending, func(j *followed) bool {
			return !j.Ready.IsZero() && now.Sub(j.Ready) > siteapi.Soon && left.size().Covers(j.size())
		})
		switch {
		case isTaken, isDenied:
			q.passesOn = false
			return true
		case q.isPrompt && q.isBlocked(now, left.size()): // the account may use this much, although no more
			return false
		}
		return isSettled || now.Sub(left.Ended) > q.patience()+siteapi.Soon
	})
}

// usableVacancies returns the vacancies that a new job would get.
func (q *Queue) usableVacancies(now time.Time) []Job {
	if !q.passesOn {
		return nil
	}
	usable := q.vacancies
	for !q.isPrompt && len(usable) > 0 && now.Sub(usable[0].Ended) > lingerTime {
		usable = usable[1:]
	}
	return usable
}

func (q *Queue) forgetOld(now time.Time, nodes Nodes) {
	oldest := now.Add(-memoryTime)
	maps.DeleteFunc(q.runs, func(_ string, r runTimes) bool { return r.lastEnd.Before(oldest) })
	q.blocks = slices.DeleteFunc(q.blocks, func(b block) bool { return b.until.Before(oldest) })
	q.starts = slices.DeleteFunc(q.starts, func(s start) bool { return s.at.Before(oldest) })
	if len(q.starts) == 0 {
		q.waits = nil
	}

	q.ended = slices.DeleteFunc(q.ended, func(j Job) bool { return nodes.Asked.IsZero() || !j.Ended.After(nodes.Asked) })
}

func (q *Queue) describeStarts(now time.Time, r *siteapi.BatchQueue) {
	r.StartCount = q.startCount
	for _, s := range q.starts {
		age := max(0, now.Sub(s.at))
		r.Starts = append(r.Starts, siteapi.JobStart{
			Size: s.size, WaitSeconds: int64(s.wait.Seconds()), AgeSeconds: int64(age.Seconds()),
		})
	}

	if len(q.waits) > 0 {
		sorted := slices.Sorted(slices.Values(q.waits))
		r.UsualWaitSeconds = int64(sorted[len(sorted)/2].Seconds())
	}
}
