package outlook

import (
	"slices"
	"time"

	"consort/shared/siteapi"
)

const (
	// minGap is the shortest time that is assumed between the end of a job and the start of the next one.
	minGap = time.Second
	// overrun is how much longer than all recent jobs of its code a job may run before its end counts as unknown.
	overrun = 10 * time.Second
	// maxNextTime is how long a job counts as next. After that, the batch system evidently prefers other jobs.
	maxNextTime = 2 * siteapi.Soon
	// never stands for a run time that is not known.
	never = 365 * 24 * time.Hour
)

// lane is the room of one job, in which further jobs will run one after the other.
type lane struct {
	room   siteapi.NodeKind
	freeIn time.Duration // until the next job can start
	cycle  time.Duration // from one start to the next
}

// runTime returns how long a job will probably run, and how long at most.
func (q *Queue) runTime(j *Job) (usual, longest time.Duration) {
	sample := q.runs[j.Code].sample
	if len(sample) == 0 {
		limit := siteapi.Lower(time.Duration(j.RunLimit)*time.Second, never)
		return limit, limit
	}

	var sum time.Duration
	for _, d := range sample {
		sum += d
	}
	return sum / time.Duration(len(sample)), slices.Max(sample)
}

func (q *Queue) cycle(j *Job) time.Duration {
	usual, _ := q.runTime(j)
	return usual + max(minGap, q.gap)
}

// lanes returns the room of the jobs that end soon, and the vacancies that a report cannot offer as idle room.
func (q *Queue) lanes(now time.Time, r *siteapi.BatchQueue, running []*followed) []lane {
	var lanes []lane
	for _, left := range q.usableVacancies(now) {
		if r.IsIdleUnknown || r.IsBlocked(left.size()) {
			lanes = append(lanes, lane{room: roomOf(left.Demand), cycle: q.cycle(&left)})
		}
	}
	for _, j := range running {
		lanes = q.addLane(lanes, &j.Job, now.Sub(j.Started))
	}
	return lanes
}

// addLane adds the room of a job that has run for some time, if the job will pass it on soon.
func (q *Queue) addLane(lanes []lane, j *Job, ran time.Duration) []lane {
	usual, longest := q.runTime(j)
	if !q.passesOn || longest-ran > siteapi.Soon || ran > longest+overrun {
		return lanes
	}
	freeIn := max(0, usual-ran) + max(minGap, q.gap)
	return append(lanes, lane{roomOf(j.Demand), freeIn, q.cycle(j)})
}

// takeLane puts a job into the lane that is free first. It reports whether there is one within the time Soon.
func (q *Queue) takeLane(now time.Time, lanes []lane, j *followed) bool {
	if !j.nextSince.IsZero() && now.Sub(j.nextSince) > maxNextTime {
		return false
	}

	need := roomOf(j.Demand)
	var first *lane
	for i := range lanes {
		l := &lanes[i]
		if l.freeIn > siteapi.Soon || first != nil && l.freeIn >= first.freeIn {
			continue
		}
		if l.room.Count >= need.Count && holds(l.room, need) {
			first = l
		}
	}

	note(&j.nextSince, now, first != nil && !j.Ready.IsZero())
	if first == nil {
		return false
	}
	first.freeIn += q.cycle(&j.Job)
	return true
}

// turnover counts each lane once for each job that can still start in it within the time Soon.
func turnover(lanes []lane) []siteapi.NodeKind {
	var all room
	for _, l := range lanes {
		if l.freeIn <= siteapi.Soon {
			l.room.Count *= 1 + int((siteapi.Soon-l.freeIn)/l.cycle)
			all.add(l.room)
		}
	}
	return Merge(all)
}
