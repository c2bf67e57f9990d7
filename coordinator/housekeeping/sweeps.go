package housekeeping

import (
	"context"
	"time"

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
