package housekeeping

import (
	"context"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/state"
)

// expireUploads removes the resumable uploads that have expired. Each node removes their bytes itself.
func (h *Housekeeper) expireUploads(ctx context.Context, now time.Time) error {
	passed, isCertain := h.certainlyPassed(now)
	if !isCertain {
		return nil
	}
	var all []*state.Upload
	err := h.cfg.State.View(func(v *state.View) (err error) {
		all, err = v.AllUploads()
		return err
	})
	for _, u := range all {
		if due := passed.UnixMicro(); err == nil && u.ExpiresUs <= due {
			err = command.DoIfCurrent(ctx, h.cfg.Log, &command.RemoveUpload{Id: u.Id, CreatedUs: u.CreatedUs, DueUs: due})
		}
	}
	return err
}
