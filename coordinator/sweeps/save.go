package sweeps

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
	"consort/shared/failpoint"
	"consort/shared/setting"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// saving is a plan that is to become the next one of a sweep.
type saving struct {
	name       string
	old        *Sheet // nil for a new sweep
	published  *definitions.Published
	plan       *plan
	generation uint64
	rows       []int               // that get a job by it
	secrets    map[string][]string // nil: those of the plan stay
	limits     userapi.SweepLimits
	revision   *uint64 // that the sweep must still have; the leader must not undo an abort

	isSlurmArray bool // it becomes one
}

// save makes a plan the current one, takes outdated jobs out of their rows, and puts the sweep into change.
func (s *Service) save(ctx context.Context, p auth.Principal, n *saving, change *userapi.SweepChange) error {
	owner, portals := p.Owner(), s.cfg.Jobs.PortalsOf(p)
	if n.old != nil {
		owner, portals = n.old.Record.Owner, append(portals, n.old.plan.Portals...)
	}
	n.plan.Portals = slices.Compact(slices.Sorted(slices.Values(portals)))
	id, err := s.holdOwned(ctx, p, owner, n.name, n.plan.files(n.rows))
	if err != nil {
		return err
	}
	if err := s.storeSecrets(ctx, n); err != nil {
		return err
	}
	body, err := n.command(id, owner)
	if err != nil {
		return err
	}
	n.plan.Change = userapi.SweepChange{New: change.New, Again: change.Again, Replaced: change.Replaced, Kept: change.Kept}
	if body.Plan, err = s.storePlan(ctx, n.plan); err != nil {
		return err
	}

	e := s.cache.entry(id, memoryOf(body.Plan, len(n.plan.Rows), 0))
	e.mu.Lock()
	e.next, e.nextSHA256 = n.plan, body.Plan.Sha256
	e.mu.Unlock()
	failpoint.Here("coordinator-before-sweep")
	if _, err := command.Do(ctx, s.cfg.Log, p.Command(body)); err != nil {
		r := n.published.Record
		if newer := s.cfg.Definitions.Newer(p, r.Name, r.Version); r.IsWithdrawn() && newer != "" && n.old != nil {
			err = fmt.Errorf("%w; %s", err, newerText(n.name, r, newer))
		}
		return err
	}
	failpoint.Here("coordinator-after-sweep")
	if err := s.settle(ctx, id); err != nil { // the leader does it, too
		s.cfg.Logger.Warn("cannot bring the jobs of a sweep up to date yet", "sweep", id, "error", err)
	}
	return s.describe(ctx, p, id, change)
}

func (s *Service) storeSecrets(ctx context.Context, n *saving) error {
	for _, name := range slices.Sorted(maps.Keys(n.secrets)) {
		stored, err := s.cfg.Jobs.StoreSecret(ctx, name, n.secrets[name])
		if err != nil {
			return fmt.Errorf("store secret parameter %s: %w", name, err)
		}
		n.plan.Secrets = append(n.plan.Secrets, secret{name, stored.Sha256, stored.Size})
	}
	return nil
}

// command returns the command that saves the plan, without the plan's file.
func (n *saving) command(id, owner string) (*command.SaveSweep, error) {
	settings, err := setting.Take(func(field string) []string { return n.plan.Settings[field] })
	if err != nil {
		return nil, fmt.Errorf("%w: %w", command.ErrInvalid, err)
	}
	d := n.published.Definition
	body := &command.SaveSweep{
		Id: id, Owner: owner, Name: n.name, Generation: n.generation, Rows: uint32(len(n.plan.Rows)),
		Definition: d.Name, Version: d.Version, Digest: n.published.Record.Digest,
		Sources:          slices.Sorted(maps.Keys(n.plan.countSourceRows())),
		RetentionSeconds: int64(d.Retention.Default.Std().Seconds()),
		Limits:           limitsOf(n.limits), Revision: n.revision, OtherVersions: n.otherVersions() > 0,
		Varies: usertext.Clip(strings.Join(n.plan.Columns, ", "), 200), SlurmArray: n.isSlurmArray,
	}
	if len(body.Sources) > state.MaxSources {
		return nil, fmt.Errorf("%w: a sweep can take inputs from at most %d other sweeps", command.ErrTooLarge, state.MaxSources)
	}
	for _, secret := range n.plan.Secrets {
		body.Secrets = append(body.Secrets, secret.parameter())
	}
	if settings.Notify != nil {
		body.Notify = *settings.Notify
	}
	if settings.Destroy != nil { // the sweep has it for all jobs, and "keep" can change it
		body.DestructionUs = new(settings.Destroy.UnixMicro())
		n.plan.Settings = maps.Clone(n.plan.Settings)
		delete(n.plan.Settings, setting.DestroyField)
	}
	return body, nil
}

func (s *Service) describe(ctx context.Context, p auth.Principal, id string, change *userapi.SweepChange) error {
	if _, err := s.Head(ctx, p, id); err != nil {
		return err
	}
	sheet, err := s.sheet(id) // not Open: the change is made, so no limit may refuse its answer
	if err != nil {
		return err
	}
	view, err := s.View(p, sheet)
	change.Sweep = &view
	return err
}
