package housekeeping

import (
	"context"
	"errors"
	"fmt"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/retry"
)

// removeUnreferenced removes files that nothing in the state has referred to for the grace time. The record goes
// before the file, so that the state never promises a file that is gone. The ages of files are compared with this
// node's clock, which made them.
func (h *Housekeeper) removeUnreferenced(ctx context.Context, now time.Time, next *earliest) error {
	storedBefore := h.cfg.WallClock().Add(-h.cfg.FileGrace)
	for {
		var unused []string
		var unusedSince time.Time
		err := h.cfg.State.View(func(v *state.View) error {
			backups, err := v.LastBackup()
			if err != nil {
				return err
			}
			unusedSince = backups.NeededSince(now).Add(-h.cfg.FileGrace)
			unused, err = v.Unreferenced(unusedSince.UnixMicro(), batchSize)
			return err
		})
		if err != nil || len(unused) == 0 {
			return err
		}
		next.add(now.Add(h.cfg.FileGrace))
		err = command.DoIfCurrent(ctx, h.cfg.Log, &command.ForgetContent{Sha256: unused, BeforeUs: unusedSince.UnixMicro()})
		if err != nil {
			return err
		}
		for _, sum := range unused {
			h.removeFile(ctx, sum, storedBefore)
		}
	}
}

// removeStray removes, once in a grace time, files that the state never named (a file was uploaded, and the job was not
// created), the uploads of ended attempts, old answers to idempotency keys, expired sessions and drafts, and old
// entries of the audit log.
func (h *Housekeeper) removeStray(ctx context.Context, now time.Time, next *earliest) error {
	next.add(h.cleaned.Add(h.cfg.FileGrace))
	if now.Sub(h.cleaned) < h.cfg.FileGrace {
		return nil
	}
	h.cleaned = now
	if err := h.expireKeys(ctx, now); err != nil {
		return fmt.Errorf("expire idempotency keys: %w", err)
	}
	if err := h.expireAudit(ctx, now); err != nil {
		return fmt.Errorf("remove old entries of the audit log: %w", err)
	}
	if err := h.expireSessions(ctx, now); err != nil {
		return fmt.Errorf("expire sessions: %w", err)
	}
	if err := h.expireDrafts(ctx, now); err != nil {
		return fmt.Errorf("expire drafts: %w", err)
	}
	if err := h.expireSweeps(ctx, now); err != nil {
		return fmt.Errorf("expire the files of sweeps: %w", err)
	}
	if err := h.expireUploads(ctx, now); err != nil {
		return fmt.Errorf("expire uploads: %w", err)
	}
	return h.removeUnrecorded(ctx)
}

// CleanFollower waits for the grace time, and removes from this node's disk what the leader removes from its own.
func (h *Housekeeper) CleanFollower(ctx context.Context) error {
	if err := retry.Sleep(ctx, h.cfg.FileGrace); err != nil {
		return err
	}
	if err := h.cfg.Log.WaitRead(ctx); err != nil { // an old state lacks records
		return err
	}
	return h.removeUnrecorded(ctx)
}

// removeUnrecorded removes old files that have no record, and the uploads of ended attempts.
func (h *Housekeeper) removeUnrecorded(ctx context.Context) error {
	sealed, err := h.cfg.Uploads.SealedFiles(h.mayUpload)
	if err != nil {
		return fmt.Errorf("read the lists of verified uploads: %w", err)
	}
	before := h.cfg.WallClock().Add(-h.cfg.FileGrace)
	err = h.cfg.Files.Walk(func(file content.File, modified time.Time) error {
		if ctx.Err() != nil || modified.After(before) || sealed[file.SHA256] {
			return ctx.Err()
		}
		err := h.cfg.State.View(func(v *state.View) error {
			_, err := v.Content(file.SHA256)
			return err
		})
		if !errors.Is(err, state.ErrNotFound) {
			return err
		}
		h.removeFile(ctx, file.SHA256, before)
		return nil
	})
	if err != nil {
		err = fmt.Errorf("remove stored files that the database does not list: %w", err)
	}
	return errors.Join(err, h.cfg.Uploads.DiscardExcept(ctx, h.mayUpload))
}

// removeFile only logs an error, so that one file does not stop the removal of all others.
func (h *Housekeeper) removeFile(ctx context.Context, sum string, storedBefore time.Time) {
	if _, err := h.cfg.Files.RemoveUnused(ctx, sum, storedBefore); err != nil && ctx.Err() == nil {
		h.cfg.Logger.Warn("cannot remove an unused file; will try again", "error", err)
	}
}

// mayUpload reports whether an attempt is open at this moment. It is called for each one, because attempts begin while
// removeStray runs.
func (h *Housekeeper) mayUpload(job string, epoch uint64) bool {
	if epoch >= command.FirstSnapshotUpload { // package running deletes it
		return true
	}
	if epoch >= command.FirstStayUpload {
		return !errors.Is(h.cfg.State.View(func(v *state.View) error {
			_, err := v.WantedStay(job, epoch)
			return err
		}), state.ErrNotFound)
	}
	j := h.cfg.State.Active(job)
	return j != nil && j.AttemptOpen && j.Epoch == epoch
}

// expireKeys removes answers to idempotency keys that are too old to be requested again. It proposes a command also if
// none may be removed: without a command for a day, the state would take the next one for a jump of the clock.
func (h *Housekeeper) expireKeys(ctx context.Context, now time.Time) error {
	expire := &command.ExpireRequests{Limit: purgeKeys / 2}
	if passed, isCertain := h.certainlyPassed(now); isCertain {
		expire.BeforeUs = passed.Add(-h.cfg.KeyLife).UnixMicro()
	}
	return h.repeat(ctx, expire)
}

// expireSessions removes the sessions that have expired.
func (h *Housekeeper) expireSessions(ctx context.Context, now time.Time) error {
	passed, isCertain := h.certainlyPassed(now)
	if !isCertain {
		return nil
	}
	for _, user := range h.cfg.State.Accounts().UsersWithExpiredSessions(passed.UnixMicro()) {
		err := command.DoIfCurrent(ctx, h.cfg.Log, &command.ExpireSessions{User: user, BeforeUs: passed.UnixMicro()})
		if err != nil {
			return err
		}
	}
	return nil
}

// expireAudit removes old entries of the audit log, in pieces.
func (h *Housekeeper) expireAudit(ctx context.Context, now time.Time) error {
	passed, isCertain := h.certainlyPassed(now)
	if !isCertain {
		return nil
	}
	return h.repeat(ctx, &command.ExpireAudit{BeforeUs: passed.Add(-h.cfg.AuditLife).UnixMicro()})
}
