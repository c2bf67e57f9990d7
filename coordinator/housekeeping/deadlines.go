package housekeeping

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"consort/coordinator/command"
	"consort/coordinator/sites"
	"consort/coordinator/state"
	"consort/shared/config"
	"consort/shared/definition"
)

func (h *Housekeeper) takeBackUnconfirmed(ctx context.Context, now time.Time, next *earliest) error {
	due, err := h.cfg.Leases.TakeBackUnconfirmed(ctx)
	if !due.IsZero() {
		next.add(now.Add(time.Until(due)))
	}
	return err
}

// forever is the silence of a revoked site. It is longer than any run limit.
const forever = time.Duration(math.MaxInt64)

// giveUpSilent gives up the attempts at sites that have been silent for too long.
func (h *Housekeeper) giveUpSilent(ctx context.Context, now time.Time, next *earliest) error {
	var errs []error
	for _, site := range h.cfg.State.BusySites() {
		silence := h.cfg.Presence.Silence(site)
		if sites.IsRevoked(h.cfg.State, site) { // it will never report again
			silence = forever
		}
		if silence >= min(h.cfg.SilenceLimits.Grace, h.cfg.SilenceLimits.Silence) { // not shorter than all limits
			errs = append(errs, h.giveUpAttempts(ctx, site, silence, now, next))
		}
	}
	return errors.Join(errs...)
}

// giveUpAttempts gives up those attempts at a site for which it has been silent for too long.
func (h *Housekeeper) giveUpAttempts(
	ctx context.Context, site string, silence time.Duration, now time.Time, next *earliest,
) error {
	var errs []error
	for _, a := range h.cfg.State.OpenAttempts(site) {
		limit, err := h.silenceLimit(&a)
		if err != nil {
			errs = append(errs, err)
			continue
		}
		if left := limit - silence; left > 0 {
			next.add(now.Add(left))
			continue
		}
		errs = append(errs, h.giveUp(ctx, &a, silence))
	}
	return errors.Join(errs...)
}

// silenceLimit returns how long its site may be silent before an attempt is given up.
func (h *Housekeeper) silenceLimit(a *state.OpenAttempt) (time.Duration, error) {
	var spec *state.Spec
	err := h.cfg.State.View(func(v *state.View) (err error) {
		spec, err = v.Spec(a.Job)
		return err
	})
	if errors.Is(err, state.ErrNotFound) { // the job was deleted
		return h.cfg.SilenceLimits.Silence, nil
	}
	if err != nil {
		return 0, fmt.Errorf("read job %s: %w", a.Job, err)
	}
	if spec.Retry.GetLost() == command.LostWait {
		return forever, nil
	}
	return h.cfg.SilenceLimits.For(spec.Retry.GetLost(), a.RunLimitSeconds), nil
}

func (h *Housekeeper) giveUp(ctx context.Context, a *state.OpenAttempt, silence time.Duration) error {
	message := fmt.Sprintf("site %s has not answered for %s", a.Site, config.Duration(silence.Round(time.Second)).Text())
	if silence == forever {
		message = fmt.Sprintf("site %s was revoked", a.Site)
	}
	return command.DoIfCurrent(ctx, h.cfg.Log, &command.FailAttempt{
		Job: a.Job, Epoch: a.Epoch, Site: a.Site, Class: string(definition.ClassLost), MayResume: true, Message: message,
	})
}
