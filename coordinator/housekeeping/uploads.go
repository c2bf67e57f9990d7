package housekeeping

import (
	"context"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/state"
)

// expireUploads removes the resumable uploads that have expired. Each node removes their bytes itself. It also removes
// those whose jobs are deleted, because they have the names of the files.
func (h *Housekeeper) expireUploads(ctx context.Context, now time.Time) error {
	passed, isCertain := h.certainlyPassed(now)
	if !isCertain {
		return nil
	}
	due := passed.UnixMicro()
	var removals []*command.RemoveUpload
	err := h.cfg.State.View(func(v *state.View) error {
		all, err := v.AllUploads()
		for _, u := range all {
			switch isUsable, _, err := v.UploadUse(u); {
			case err != nil:
				return err
			case !isUsable:
				removals = append(removals, &command.RemoveUpload{Id: u.Id, CreatedUs: u.CreatedUs})
			case u.ExpiresUs <= due:
				removals = append(removals, &command.RemoveUpload{Id: u.Id, CreatedUs: u.CreatedUs, DueUs: due})
			}
		}
		return err
	})
	for _, removal := range removals {
		if err == nil {
			err = command.DoIfCurrent(ctx, h.cfg.Log, removal)
		}
	}
	return err
}
