package housekeeping

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/state"
)

const (
	purgeKeys = 1000 // keys that one command deletes
	batchSize = 128  // jobs or files that are read at once
	// jobsPerRound limits the jobs that a round archives or purges, so that its other tasks do not wait long.
	jobsPerRound = 2048
)

// archive archives the jobs whose destruction time has passed.
func (h *Housekeeper) archive(ctx context.Context, now time.Time, next *earliest) error {
	passed, isCertain := h.certainlyPassed(now)
	if !isCertain {
		return nil // another round follows within a minute
	}
	var due []string
	var nextUs int64
	err := h.cfg.State.View(func(v *state.View) (err error) {
		if due, err = v.DestructionsDue(passed.UnixMicro(), jobsPerRound); err == nil {
			nextUs, err = v.NextDestruction()
		}
		return err
	})
	if err != nil {
		return err
	}
	if nextUs > now.UnixMicro() { // otherwise it is due, or this node's clock is behind the cluster's time
		next.add(time.UnixMicro(nextUs))
	}

	if err := h.keepNeeded(ctx, due, passed); err != nil {
		return err
	}
	changed, err := h.changeJobs(ctx, due, func(ids []string) proto.Message {
		return &command.ArchiveJobs{Ids: ids, DueUs: passed.UnixMicro()}
	})
	if changed {
		next.add(now)
	}
	return err
}

// purge removes, in bounded steps, what deleted and archived jobs and abandoned attempts left in the state. A job stays
// in the queue until its last step.
func (h *Housekeeper) purge(ctx context.Context, now time.Time, next *earliest) error {
	for range jobsPerRound / batchSize {
		var queue []string
		err := h.cfg.State.View(func(v *state.View) (err error) {
			queue, err = v.PurgeQueue(batchSize)
			return err
		})
		if err != nil {
			return err
		}
		changed, err := h.changeJobs(ctx, queue, func(ids []string) proto.Message {
			return &command.Purge{Ids: ids, Limit: purgeKeys}
		})
		if !changed { // otherwise failed jobs are tried again
			return err
		}
	}
	next.add(now)
	return nil
}

// changeJobs proposes commands for jobs, and reports whether any was accepted. A job that is too large for a command
// does not stop the others.
func (h *Housekeeper) changeJobs(
	ctx context.Context, ids []string, body func(ids []string) proto.Message,
) (changed bool, lastErr error) {
	for len(ids) > 0 {
		done, err := command.DoForJobs(ctx, h.cfg.Log, ids, func(part []string) *command.Command {
			return command.New(command.PrincipalScheduler, body(part))
		})
		changed = changed || done > 0
		if err != nil {
			lastErr = fmt.Errorf("archive or purge job %s: %w", ids[done], err)
		}
		if !errors.Is(err, command.ErrTooLarge) {
			break
		}
		ids = ids[done+1:]
	}
	return changed, lastErr
}

// repeat proposes a command that does a bounded part of its work, until all of it is done.
func (h *Housekeeper) repeat(ctx context.Context, body proto.Message) error {
	for {
		result, err := command.Do(ctx, h.cfg.Log, command.New(command.PrincipalScheduler, body))
		if err != nil || result.Done {
			return err
		}
	}
}
