package sweeps

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/meter"
	"consort/shared/setting"
	"consort/shared/userapi"
	"consort/shared/uws"
)

var wholeSweepSettings = []string{setting.NotifyField, setting.DestroyField}

// RetryChanges reports whether a retry can change a setting.
func RetryChanges(field string) bool { return !slices.Contains(wholeSweepSettings, field) }

// Retry gives new jobs to the rows that did not complete, with other values if the request has some.
func (s *Service) Retry(
	ctx context.Context, p auth.Principal, name string, r userapi.RetrySweep,
) (*userapi.SweepChange, error) {
	if err := cmp.Or(checkSettingFields(r.Settings), checkLimits(r.SweepLimits)); err != nil {
		return nil, err
	}
	for _, field := range wholeSweepSettings {
		if r.Settings[field] != nil {
			return nil, fmt.Errorf("%w: %s applies to the whole sweep, so a retry cannot change it", command.ErrInvalid, field)
		}
	}
	var err error
	if r.Settings, err = s.withExactAfter(ctx, p, r.Settings); err != nil {
		return nil, err
	}
	return whileChanged(ctx, func() (*userapi.SweepChange, error) { return s.retry(ctx, p, name, &r) })
}

func (s *Service) retry(
	ctx context.Context, p auth.Principal, name string, r *userapi.RetrySweep,
) (*userapi.SweepChange, error) {
	counted := meter.From(ctx)
	defer counted.Scope()()
	record, err := s.find(ctx, p, name, auth.ChangeJob)
	if err != nil {
		return nil, err
	}
	old, err := s.openSheet(ctx, record)
	if err != nil {
		return nil, err
	}
	if r.Key != "" && r.Key == old.plan.Key {
		return s.repeated(ctx, p, old, new(userapi.SweepChange))
	}
	shown := s.forReader(p, old)
	rows, err := shown.Select(r.Where)
	if err != nil {
		return nil, err
	}
	n := &saving{name: record.Name, old: old, generation: old.Record.Generation + 1, limits: r.SweepLimits}
	if n.published, err = s.versionOfRetry(old, r.Version); err != nil {
		return nil, err
	}
	changes, err := readChanges(counted, old, n.published.Definition, r.Values)
	if err != nil {
		return nil, err
	}

	change := &userapi.SweepChange{Version: n.published.Record.Version, Kept: len(rows), Notes: s.notesOn(p, n)}
	if i := slices.IndexFunc(rows, func(i int) bool { return old.plan.Rows[i].IsSurplus }); i >= 0 {
		change.Notes = append(change.Notes, "row "+shown.Name(rows[i])+" is not retried: "+surplusReason)
	}
	isNewVersion := change.Version != old.Record.DefinitionVersion
	isNewCode := isNewVersion && !n.isNextRound()
	waitersChange := isNewCode || old.Record.HasStopped() // else they would fail like the first rows
	if r.ChangesWaiting != nil {
		waitersChange = isNewCode || *r.ChangesWaiting && len(changes)+len(r.Settings) > 0
		rows = old.withWaiting(rows)
	}
	rows = slices.DeleteFunc(rows, func(i int) bool {
		return old.plan.Rows[i].IsSurplus || !old.Row(i).HasFailed() && (!waitersChange || !old.Row(i).isUnstarted())
	})
	if waitersChange {
		if rows, err = s.retryRowsAtSites(old, rows, isNewCode, change); err != nil {
			return nil, err
		}
	}
	if len(changes)+len(r.Settings) == 0 && !isNewVersion {
		if rows, err = s.withoutFailedInputs(p, old, rows, change); err != nil {
			return nil, err
		}
	}
	if change.Again, change.Kept = len(rows), change.Kept-len(rows); len(rows) == 0 && !isNewVersion {
		if err := s.changeLimits(ctx, p, record, r.SweepLimits); err != nil {
			return change, err
		}
		return change, s.describe(ctx, p, record.Id, change)
	}

	if err := counted.Take(old.Len() * oldRowMemory); err != nil {
		return nil, err
	}
	if err := n.changeRows(rows, changes, r); err != nil {
		return nil, err
	}
	if isNewVersion {
		change.Notes = append(change.Notes, n.changeVersion()...)
		if err := s.takeScriptSources(n.plan, n.published.Record); err != nil {
			return nil, err
		}
	}
	if err := n.checkInPlace(); err != nil {
		return nil, err
	}
	if err := s.checkSlurmJobs(ctx, n, false); err != nil {
		return nil, err
	}
	doubts, err := s.checkRetry(ctx, n, r.AllowRetracted)
	if err != nil {
		return nil, err
	}
	change.Notes = append(change.Notes, doubts...)
	change.Notes = append(change.Notes, s.notesOnRetry(old.Record, len(n.rows))...)
	return change, s.save(ctx, p, n, change)
}

// withWaiting returns some rows and all that wait, in their order.
func (s *Sheet) withWaiting(rows []int) []int {
	for i := range s.Len() {
		if s.Row(i).isUnstarted() {
			rows = append(rows, i)
		}
	}
	slices.Sort(rows)
	return slices.Compact(rows)
}

// retryRowsAtSites decides about the waiting rows that sites have, and may have started. They keep their jobs unless the
// user asks for another version. It returns the rows that get new jobs.
func (s *Service) retryRowsAtSites(
	sheet *Sheet, rows []int, isNewVersion bool, change *userapi.SweepChange,
) ([]int, error) {
	atSites, err := s.rowsAwaitingStart(sheet.outline)
	if err != nil || len(atSites) == 0 {
		return rows, err
	}

	note := fmt.Sprintf("sites have received %s but not yet reported a start; ", count(len(atSites), "row"))
	if isNewVersion {
		change.Notes = append(change.Notes, note+"these rows restart with the new version, even if their code "+
			"has already begun")
		return rows, nil
	}
	change.Notes = append(change.Notes, note+"the retry leaves these rows unchanged, because their code may "+
		"already be running")
	return slices.DeleteFunc(rows, func(i int) bool { return slices.Contains(atSites, i) }), nil
}

// changeRows makes the plan in which some rows get new jobs.
func (n *saving) changeRows(rows []int, changes map[string][]string, r *userapi.RetrySweep) error {
	next, shared, bytes := *n.old.plan, sharedChanges{}, 0
	n.plan, n.rows, next.Rows, next.Key = &next, rows, slices.Clone(next.Rows), r.Key
	fixed := maps.Clone(changes)
	maps.DeleteFunc(fixed, func(name string, _ []string) bool { return slices.Contains(next.Columns, name) })
	for _, i := range rows {
		row, own := &next.Rows[i], changes
		if r.ChangesWaiting != nil && n.old.Row(i).isUnstarted() {
			own = fixed
		}
		row.Since = n.generation
		row.Changes = shared.of(withChange(row.Changes, own))
		row.Settings = shared.of(withChange(row.Settings, r.Settings))
		if bytes += row.size(); bytes > maxValueBytes {
			return errValuesTooLarge
		}
	}
	return nil
}

// changeVersion gives new jobs to all rows that have not started, and returns a note on the rows that stay.
func (n *saving) changeVersion() (notes []string) {
	n.plan.HasVersions = true
	if n.isNextRound() { // rows that wait keep their places in the batch queue
		return nil
	}
	for i := range n.plan.Rows {
		if row := &n.plan.Rows[i]; row.Since < n.generation && n.old.Row(i).isUnstarted() {
			row.Since, n.rows = n.generation, append(n.rows, i)
		}
	}
	r, staying := n.published.Record, n.otherVersions()
	if staying == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the sweep still has %s from another version, as its table shows; to run all rows "+
		"with version %s, submit %s with --replace", count(staying, "row"), r.Version, r.Ref())}
}

// withoutFailedInputs leaves out rows whose new job would fail at once, because the row of its input is still failed.
func (s *Service) withoutFailedInputs(
	p auth.Principal, sheet *Sheet, rows []int, change *userapi.SweepChange,
) ([]int, error) {
	sources, _, err := s.Chain(p, sheet.Record)
	if err != nil || len(sources) == 0 {
		return rows, err
	}
	all := len(rows)
	rows = slices.DeleteFunc(rows, func(i int) bool { return sheet.Row(i).failureID == userapi.InputFailed })
	if len(rows) == all {
		return rows, nil
	}

	var names []string
	for _, source := range sources {
		names = append(names, source.Name)
	}
	advice := fmt.Sprintf("%s failed only because inputs were missing; retry %s, and these rows then get new jobs "+
		"automatically",
		count(all-len(rows), "row"), strings.Join(names, " or "))
	if len(rows) == 0 {
		return nil, fmt.Errorf("%w: %s", command.ErrInvalid, advice)
	}
	change.Notes = append(change.Notes, advice)
	return rows, nil
}

const secretsExpired = "the secrets of the sweep have expired; submit it again"

// checkRetry checks the rows of a retry with the rights of their owner, and returns doubts.
func (s *Service) checkRetry(ctx context.Context, n *saving, allowsRetracted bool) (doubts []string, err error) {
	record := n.old.Record
	if record.Expired && len(n.plan.Secrets) > 0 {
		return nil, fmt.Errorf("%w: %s", command.ErrInvalid, secretsExpired)
	}
	owner := s.cfg.Guard.ActingFor(record.Owner)
	c := &rowChecker{jobs: s.cfg.Jobs, caller: owner, published: n.published, plan: n.plan, existing: record.Id}
	c.allowsRetracted = allowsRetracted
	if c.secrets, err = s.readSecrets(n.plan); err != nil {
		return nil, err
	}
	err = c.check(ctx, n.rows, func(int) string { return "" })
	if invalid, isInvalid := errors.AsType[*jobs.InvalidError](err); isInvalid {
		for i, problem := range invalid.Problems {
			if n.old.isDropped(n.published.Definition, problem.Name) {
				invalid.Problems[i].Why = fmt.Sprintf("version %s does not have this parameter or input; leave it "+
					"out with -p %s=",
					n.published.Record.Version, problem.Name)
			}
		}
	}
	return c.doubts, err
}

func (s *Service) readSecrets(p *plan) (all map[string][]string, err error) {
	all = map[string][]string{}
	for _, secret := range p.Secrets {
		if all[secret.Name], err = s.cfg.Jobs.SecretValues(secret.parameter()); err != nil {
			return nil, fmt.Errorf("read secret parameter %s: %w", secret.Name, err)
		}
	}
	return all, nil
}

// readChanges returns the values of a retry by their declared names, in their standard spelling.
func readChanges(
	counted *meter.Meter, sheet *Sheet, d *definition.Definition, given map[string][]string,
) (map[string][]string, error) {
	r, changes := &reader{definition: d, meter: counted}, map[string][]string{}
	for _, typed := range slices.Sorted(maps.Keys(given)) {
		if sheet.isDropped(d, typed) && strings.Join(given[typed], "") == "" {
			changes[typed] = nil
			continue
		}
		name := r.name("", typed)
		switch p := r.definition.Parameter(name); {
		case name == "":
		case r.definition.Input(name) != nil:
			r.add(name, "", "a retry cannot change an input; submit the sweep again with --replace")
		case p != nil && p.Secret:
			r.add(name, "", "a retry cannot change a secret; submit the sweep again with the new one")
		default:
			changes[name] = itemTexts(r.items(name, name, given[typed]))
		}
	}
	return changes, r.err()
}

// Abort aborts all jobs of a sweep that have not ended. Rows without a job get none, and neither do rows that have failed
// because of other jobs when these are retried.
func (s *Service) Abort(ctx context.Context, p auth.Principal, name string) error {
	if err := s.change(ctx, p, name, auth.ChangeJob, &command.ChangeSweep{Abort: true}); err != nil {
		return err
	}
	record, err := s.find(ctx, p, name, auth.ChangeJob)
	if err != nil || record.Aborting {
		return err
	}
	if awaits, err := s.awaitsRetry(record); !awaits || err != nil {
		return err
	}
	return s.change(ctx, p, record.Id, auth.ChangeJob, &command.ChangeSweep{Abort: true, LeavesChain: true})
}

// awaitsRetry reports whether a row of a sweep has failed only because of another job.
func (s *Service) awaitsRetry(record *state.Sweep) (awaits bool, err error) {
	err = s.cfg.State.View(func(v *state.View) error {
		rows, err := v.SweepRows(record.Id)
		awaits = slices.ContainsFunc(rows, func(row *state.SweepRow) bool {
			if row.Phase != string(uws.Error) {
				return false
			}
			j, err := v.Job(row.Job)
			return err == nil && j.AwaitsRetry()
		})
		return err
	})
	return awaits, err
}

// Delete deletes a sweep and all its jobs. The sweep is gone at once; its jobs follow within seconds.
func (s *Service) Delete(ctx context.Context, p auth.Principal, name string) error {
	return s.change(ctx, p, name, auth.ChangeJob, &command.ChangeSweep{Delete: true})
}

// Keep keeps the files of all jobs of a sweep, also of later ones, at least until a time. The zero time is the
// latest that the definition allows.
func (s *Service) Keep(ctx context.Context, p auth.Principal, name string, until time.Time) error {
	body := &command.ChangeSweep{DestructionUs: new(int64(0))}
	if !until.IsZero() {
		if !until.After(s.cfg.WallClock()) {
			return fmt.Errorf("%w: %s lies in the past", command.ErrInvalid, until.UTC().Format(time.RFC3339))
		}
		*body.DestructionUs = until.UnixMicro()
	}
	return s.change(ctx, p, name, auth.ChangeJob, body)
}

// Share changes who can read a sweep and all its jobs.
func (s *Service) Share(ctx context.Context, p auth.Principal, name string, c jobs.ShareChange) error {
	if _, err := s.find(ctx, p, name, auth.ShareJob); err != nil {
		return err
	}
	for _, r := range (&state.Sharing{Users: c.AddUsers, Groups: c.AddGroups}).Readers() {
		if !s.cfg.Guard.HasAccount(r) {
			return fmt.Errorf("%w: there is no %s %.150q", command.ErrInvalid, r.Kind(), r.Name)
		}
	}
	return s.change(ctx, p, name, auth.ShareJob, &command.ChangeSweep{Share: &command.ShareJob{
		AddUsers: c.AddUsers, AddGroups: c.AddGroups, RemoveUsers: c.RemoveUsers, RemoveGroups: c.RemoveGroups,
	}})
}

// passTime is for how long a request changes the jobs of a sweep. The leader does the rest.
const passTime = 10 * time.Second

func (s *Service) change(
	ctx context.Context, p auth.Principal, name string, a auth.Action, body *command.ChangeSweep,
) error {
	record, err := s.find(ctx, p, name, a)
	if err != nil {
		return err
	}

	body.Id = record.Id
	if _, err := command.Do(ctx, s.cfg.Log, p.Command(body)); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, passTime)
	defer cancel()
	if err = s.pass(ctx, record.Id); err == nil && body.Abort {
		err = s.settle(ctx, record.Id)
	}
	if err != nil {
		s.cfg.Logger.Info("could not update all jobs of a sweep now; the leader will update the rest",
			"sweep", record.Id, "error", err)
	}
	return nil
}
