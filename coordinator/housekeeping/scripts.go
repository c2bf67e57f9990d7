package housekeeping

import (
	"context"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
)

// expireScripts deletes what no job or sweep needs of a script any more.
func (h *Housekeeper) expireScripts(ctx context.Context, now time.Time, next *earliest) error {
	var passedUs int64
	if passed, isCertain := h.certainlyPassed(now); isCertain {
		passedUs = passed.UnixMicro()
	}
	var due []*command.ExpireScript
	err := h.cfg.State.View(func(v *state.View) (err error) {
		due, err = v.DueScripts(passedUs, batchSize)
		return err
	})
	for i := 0; err == nil && i < len(due); i++ {
		err = h.repeat(ctx, due[i])
	}
	if err != nil || len(due) == 0 {
		return err
	}
	next.add(now)
	return definitions.ReleasePackages(ctx, h.cfg.Log, h.cfg.State.View, 0)
}
