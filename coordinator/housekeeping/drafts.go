package housekeeping

import (
	"context"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
)

// expireDrafts deletes the drafts of definitions that were not used for state.DraftLife, and unused packages.
func (h *Housekeeper) expireDrafts(ctx context.Context, now time.Time) error {
	passed, isCertain := h.certainlyPassed(now)
	if !isCertain {
		return nil
	}
	var due []*command.DeleteDraft
	err := h.cfg.State.View(func(v *state.View) error {
		all, err := v.AllDefinitionVersions()
		for _, d := range all {
			expires, err := v.DraftExpires(d)
			if err != nil {
				return err
			}
			if expires > 0 && expires <= passed.UnixMicro() {
				due = append(due, &command.DeleteDraft{Name: d.Name, Version: d.Version, DueUs: passed.UnixMicro()})
			}
		}
		return err
	})
	for i := 0; err == nil && i < len(due); i++ {
		err = command.DoIfCurrent(ctx, h.cfg.Log, due[i])
	}
	if err != nil {
		return err
	}
	return definitions.ReleasePackages(ctx, h.cfg.Log, h.cfg.State.View, passed.Add(-24*time.Hour).UnixMicro())
}
