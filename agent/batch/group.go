package batch

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"consort/shared/siteapi"
)

// smallArraysTime is how long arrays stay smaller after the batch system has refused one.
const smallArraysTime = 10 * time.Minute

// kind is what the members of an array have in common.
type kind struct {
	owner     string
	resources siteapi.Resources
	runLimit  time.Duration
	placement string
	notice    time.Duration
}

func (s Spec) kind() kind {
	return kind{s.Owner, s.Resources, s.RunLimit, s.busyKey(), s.Notice}
}

// anywhere returns the kind without what is known only after the preparation of a job.
func (k kind) anywhere() kind {
	k.placement, k.notice = "", 0
	return k
}

// sizeLimit is the greatest size of arrays for a while.
type sizeLimit struct {
	size  int
	until time.Time
}

// group selects the next submit from jobs of one placement: an array with the first job, or the jobs that belong to no
// array. The caller holds mu.
func (t *Tracker) group(ready []*submission) (next []*submission, isArray bool) {
	size := maxArray
	if limit := t.arrayLimits[ready[0].kind.placement]; time.Now().Before(limit.until) {
		size = limit.size
	}
	equal := map[kind][]*submission{}
	for _, s := range ready {
		if !s.alone && len(equal[s.kind]) < size {
			equal[s.kind] = append(equal[s.kind], s)
		}
	}

	isMember := func(s *submission) bool { return !s.alone && len(equal[s.kind]) > 1 }
	if isMember(ready[0]) {
		return equal[ready[0].kind], true
	}
	for _, s := range ready {
		if !isMember(s) && len(next) < submitBatch {
			next = append(next, s)
		}
	}
	return next, false
}

// submitArray submits equal jobs as one array. If that is refused, the first job is submitted alone, which shows
// whether the array was the reason. There may be only its result then, and the other jobs wait for the next submit.
// All of them wait for it if a job is not wanted any more.
func (t *Tracker) submitArray(ctx context.Context, next []*submission) []Result {
	ids, err := t.tryArray(ctx, next)
	if errors.Is(err, errUnwanted) {
		return nil
	}
	if err != nil && !errors.Is(err, ErrAmbiguous) {
		first := t.submitOne(ctx, next[0])
		if errors.Is(first.Err, errUnwanted) {
			return nil
		}
		if !errors.Is(first.Err, ErrBusy) {
			t.noteRefusal(next, err, first)
			return []Result{first}
		}
		err = first.Err
	}

	results := slices.Repeat([]Result{{Err: err}}, len(next))
	for i, id := range ids {
		results[i].ID = id
	}
	return results
}

// noteRefusal changes how the members of a refused array are submitted. first is the result of one of them alone.
func (t *Tracker) noteRefusal(members []*submission, refusal error, first Result) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if errors.Is(first.Err, ErrRejected) { // each job gets an answer of its own
		for _, s := range members {
			s.alone = true
		}
		return
	}
	t.cfg.Logger.Info("cannot submit an array; trying smaller ones", "jobs", len(members), "error", refusal)
	t.arrayLimits[members[0].kind.placement] = sizeLimit{len(members) / 2, time.Now().Add(smallArraysTime)}
}

// tryArray submits an array, if necessary without time to save the outputs, as submitOne does.
func (t *Tracker) tryArray(ctx context.Context, members []*submission) ([]string, error) {
	spec := t.withWallTime(members[0].job.spec)
	ids, err := t.sendArray(ctx, members, spec.WallTime)
	if spec.mayBeTooLong(err) {
		return t.sendArray(ctx, members, spec.RunLimit)
	}
	return ids, err
}

// sendArray writes the files of an array and submits it.
func (t *Tracker) sendArray(ctx context.Context, members []*submission, wall time.Duration) ([]string, error) {
	specs := make([]Spec, len(members))
	for i, s := range members {
		specs[i] = s.job.spec
	}
	array, err := WriteArray(t.cfg.Work, t.arraySystem.IndexVariable(), specs)
	if err != nil {
		return nil, err
	}
	if len(t.membersOf(array.Name)) != len(specs) { // from now on, they are in memory
		t.forgetArray(array.Name)
		return nil, errIndex
	}

	array.WallTime = wall
	ids, err := t.submitArrayAvoiding(ctx, array, len(specs), t.claim(members...))
	switch {
	case errors.Is(err, ErrRejected), errors.Is(err, ErrBusy), errors.Is(err, errUnwanted):
		t.forgetArray(array.Name) // Slurm can list a refused job as failed
		return nil, err
	case errors.Is(err, ErrAmbiguous):
		return nil, err
	case err != nil || len(ids) != len(specs):
		return nil, errors.Join(fmt.Errorf("%w: %d ids for %d jobs", ErrAmbiguous, len(ids), len(specs)), err)
	}
	return ids, nil
}
