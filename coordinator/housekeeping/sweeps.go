package housekeeping

import (
	"context"
	"time"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/state"
)

// expireSweeps lets sweeps release the inputs and secrets that they keep for retries. Package sweeps does the rest.
func (h *Housekeeper) expireSweeps(ctx context.Context, now time.Time) error {
	const sweepsAtOnce = 1000
	passed, isCertain := h.certainlyPassed(now)
	if !isCertain {
		return nil
	}
	var due []*state.Sweep
	err := h.cfg.State.View(func(v *state.View) (err error) {
		due, err = v.ExpiringSweeps(sweepsAtOnce)
		return err
	})
	for i := 0; err == nil && i < len(due) && due[i].ExpiresUs <= passed.UnixMicro(); i++ {
		err = command.DoIfCurrent(ctx, h.cfg.Log, &command.ChangeSweep{Id: due[i].Id, ExpireUs: passed.UnixMicro()})
	}
	return err
}

// keepNeeded postpones the destruction of the due jobs whose files are inputs of rows that have no job yet.
func (h *Housekeeper) keepNeeded(ctx context.Context, due []string, passed time.Time) error {
	if len(due) == 0 || h.cfg.Needed == nil {
		return nil
	}
	needed, err := h.cfg.Needed()
	if err != nil || len(needed) == 0 {
		return err
	}
	var kept []string
	err = h.cfg.State.View(func(v *state.View) error {
		for _, id := range due {
			j, err := v.JobOrDeleted(id)
			if err != nil {
				return err
			}
			if needed.Has(v, j) {
				kept = append(kept, id)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	_, err = h.changeJobs(ctx, kept, func(ids []string) proto.Message {
		return &command.ArchiveJobs{Ids: ids, DueUs: passed.UnixMicro(), Needed: true}
	})
	return err
}
