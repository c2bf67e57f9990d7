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
	"consort/coordinator/content"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/meter"
	"consort/shared/retry"
	"consort/shared/setting"
	"consort/shared/sweep"
	"consort/shared/userapi"
)

// ErrDiffers is returned if a submit does not agree with the sweep that has its name.
var ErrDiffers = errors.New("conflict")

// Clients and the state each have the limit of rows. This does not compile unless the two are equal.
var _ = [1]struct{}{}[sweep.MaxRows-state.MaxRows]

// previewRows is how many rows a dry run shows.
const previewRows = 5

// Submit creates a sweep, or does what the sweep with this name lacks. All rows are checked first: after an error,
// nothing has changed. Wrong values give a *jobs.InvalidError.
func (s *Service) Submit(ctx context.Context, p auth.Principal, r userapi.SubmitSweep) (*userapi.SweepChange, error) {
	if err := s.allowNew(p, r.Name); err != nil {
		return nil, err
	}
	if err := cmp.Or(checkSettingFields(r.Settings), checkLimits(r.SweepLimits)); err != nil {
		return nil, err
	}
	var err error
	if r.Settings, err = s.withExactAfter(ctx, p, r.Settings); err != nil {
		return nil, err
	}
	return whileChanged(ctx, func() (*userapi.SweepChange, error) { return s.submit(ctx, p, &r, nil) })
}

// AllowSubmit checks whether p may submit any sweep at all.
func (s *Service) AllowSubmit(p auth.Principal) error {
	return s.cfg.Guard.Allow(p, auth.CreateJob, auth.Cluster)
}

// allowNew checks what a request needs that can create a sweep.
func (s *Service) allowNew(p auth.Principal, name string) error {
	if err := s.allowName(p, name); err != nil {
		return err
	}
	return s.cfg.Guard.CheckName(p, "sweep name", name)
}

// allowHold is allowNew for a request that sends files. The name under which a folder is held leads to no job.
func (s *Service) allowHold(p auth.Principal, name string) error {
	if strings.HasPrefix(name, userapi.FolderPrefix) {
		return s.allowName(p, name)
	}
	return s.allowNew(p, name)
}

func (s *Service) allowName(p auth.Principal, name string) error {
	if err := s.AllowSubmit(p); err != nil {
		return err
	}
	if !ids.ValidSweepName(name) {
		return fmt.Errorf("%w: the name of the sweep, %.80q, %s", command.ErrInvalid, name, ids.SweepNameRule)
	}
	if low, _, err := s.cfg.Files.LowSpace(); err != nil || low {
		return fmt.Errorf("submit a sweep: %w", content.ErrDiskLow)
	}
	return s.checkNameIsUsable(p, name)
}

// checkNameIsUsable refuses the name of a sweep that p owns, but of a code for which its token cannot be used.
func (s *Service) checkNameIsUsable(p auth.Principal, name string) error {
	return s.cfg.State.View(func(v *state.View) error {
		r, err := v.SweepNamed(p.Owner(), name)
		switch {
		case errors.Is(err, state.ErrNotFound):
			return nil
		case err == nil && r.IsVisible() && s.cfg.Guard.Allow(p, auth.ReadJob, auth.Sweep(r)) != nil:
			return fmt.Errorf("%w: the sweep %s runs a code that this token may not use; choose another name", ErrDiffers, name)
		}
		return err
	})
}

func checkSettingFields(settings map[string][]string) error {
	if err := setting.CheckFields(settings); err != nil {
		return fmt.Errorf("%w: %w", command.ErrInvalid, err)
	}
	return nil
}

// whileChanged repeats a change of a sweep if another one came first.
func whileChanged[T any](ctx context.Context, try func() (T, error)) (result T, err error) {
	pause := retry.Backoff{First: 20 * time.Millisecond, Max: time.Second}
	for range 10 {
		if result, err = try(); !errors.Is(err, command.ErrChanged) || retry.Sleep(ctx, pause.Next()) != nil {
			break
		}
	}
	return result, err
}

// submit does a request of a user, or with repeats, the request that this state of a sweep has kept for its split.
func (s *Service) submit(
	ctx context.Context, p auth.Principal, r *userapi.SubmitSweep, repeats *outline,
) (*userapi.SweepChange, error) {
	defer meter.From(ctx).Scope()()
	old, err := s.Open(ctx, p, r.Name)
	if err != nil && !errors.Is(err, command.ErrNotFound) {
		return nil, err
	}
	if repeats != nil && (old == nil || old.Record.Id != repeats.Record.Id || old.Record.Revision != repeats.Record.Revision) {
		return nil, command.ErrChanged
	}
	published, err := s.versionFor(p, r.Definition, old)
	if err != nil {
		return nil, err
	}
	if err := s.checkScriptSources(published.Record, r.Sources); err != nil {
		return nil, err
	}
	e := s.newExpansion(ctx, p, old, repeats)
	e.definition, e.files = published.Definition, r.Files
	m, err := e.mergeRequest(ctx, r, repeats != nil)
	if err != nil {
		return nil, err
	}
	if old != nil && r.Key != "" && r.Key == old.plan.Key && !r.DryRun && repeats == nil {
		return s.repeated(ctx, p, old, &m.change)
	}
	e.allowsRetracted = r.AllowRetracted || repeats != nil // nobody can be asked about rows that follow a job
	if err := e.checkRows(ctx, m, published); err != nil {
		return nil, err
	}

	n := &saving{
		name: r.Name, published: published, plan: m.next, generation: m.generation, rows: m.started, secrets: e.secrets,
		old: old, limits: r.SweepLimits,
	}
	if err := n.checkInPlace(); err != nil {
		return nil, err
	}
	change := &m.change
	if err := s.chooseArray(p, n, r, change); err != nil {
		return nil, err
	}
	if repeats == nil { // nobody could be told about a request of the leader
		if err := s.checkSlurm(ctx, p, n, r, change); err != nil {
			return nil, err
		}
	}
	if repeats != nil && m.next.Split != nil {
		m.next.Split.Notes, n.revision = change.Notes, &repeats.Record.Revision
	}
	change.Version, change.Notes = published.Definition.Version, append(change.Notes, s.notesOn(p, n)...)
	if r.DryRun {
		change.First = m.preview()
		return change, s.checkQuota(ctx, p, n)
	}
	if old != nil && change.Jobs() == 0 && !old.Record.HasWork() && old.Record.WithoutJob() == 0 && !m.hasNewKept {
		if err := s.changeLimits(ctx, p, old.Record, r.SweepLimits); err != nil {
			return change, err
		}
		return change, s.describe(ctx, p, old.Record.Id, change)
	}
	return change, s.save(ctx, p, n, change)
}

func (s *Service) newExpansion(ctx context.Context, p auth.Principal, old *Sheet, repeats *outline) *expansion {
	e := &expansion{service: s, caller: p, old: old, split: split{Links: map[string]string{}}}
	if e.meter = meter.From(ctx); repeats != nil {
		maps.Copy(e.split.Links, repeats.plan.Split.Links)
	}
	e.keyPortal = p.Portal
	e.resolveLink = func(in *definition.Input, text string) string {
		key := in.Name + "=" + text
		resolved := cmp.Or(e.split.Links[key], s.cfg.Jobs.ResolveLink(ctx, p, in, text))
		if resolved != text && e.take(len(key)) {
			e.split.Links[key] = resolved
		}
		return resolved
	}
	return e
}

// mergeRequest makes the next plan of the sweep.
func (e *expansion) mergeRequest(ctx context.Context, r *userapi.SubmitSweep, byLeader bool) (*merger, error) {
	if r.OnlyFailed && !e.definition.IsPrivate() {
		return nil, fmt.Errorf("%w: onlyFailed applies only to scripts; for a published code, retry the sweep "+
			"with another version", command.ErrInvalid)
	}
	asked, err := e.expand(ctx, r)
	if err != nil {
		return nil, err
	}
	if err := e.service.checkSplit(e.old, asked); err != nil {
		return nil, err
	}

	m := &merger{
		old: e.old, asked: asked, definition: e.definition, generation: 1, meter: e.meter, keepsFailed: byLeader,
		onlyFailed:   r.OnlyFailed,
		namesVersion: r.Replace && strings.Contains(r.Definition, "@"),
		hasOwnNames:  slices.ContainsFunc(e.axes, func(a *axis) bool { return a.isNamed }),
		values:       e.service.newSameValues(ctx, e.caller, e.definition),
		change:       userapi.SweepChange{Notes: e.notes, RowsFollow: asked.Split.isPending()},
	}
	e.axes = nil // they can be large
	if e.old != nil {
		m.isStale = e.service.staleTest(e.old)
		if r.Replace {
			m.isStale = orOneOf(m.isStale, r.Outdated)
		}
		if m.generation = e.old.Record.Generation + 1; e.old.plan.Split.isEmpty() {
			m.old = nil
		}
	}
	if byLeader && m.old == nil { // a retry of the placeholder was meant for all rows
		for i := range asked.Rows {
			asked.Rows[i].Changes, asked.Rows[i].Settings = e.old.plan.Rows[0].Changes, e.old.plan.Rows[0].Settings
		}
	}
	if err := m.merge(r.Replace || r.OnlyFailed); err != nil {
		return nil, err
	}
	if r.OnlyFailed && m.old != nil && m.definition.Version != m.old.Definition.Version {
		if _, err := e.service.retryRowsAtSites(m.old, nil, true, &m.change); err != nil { // only for its warning
			return nil, err
		}
	}
	m.change.Where = m.askedRows()
	return m, nil
}

// checkRows checks the rows that get a job, and notes what is doubtful.
func (e *expansion) checkRows(ctx context.Context, m *merger, published *definitions.Published) error {
	if len(m.next.Rows) > sweep.MaxRows {
		return errTooManyRows(len(m.next.Rows))
	}
	c := &rowChecker{jobs: e.service.cfg.Jobs, caller: e.caller, published: published, plan: m.next, secrets: e.secrets}
	c.allowsRetracted = e.allowsRetracted
	rows := m.rowsToCheck()
	if m.asked.Split.isPending() {
		c.plan, rows = m.asked, []int{0}
	}
	if e.old != nil {
		c.existing = e.old.Record.Id
	}
	err := c.check(ctx, rows, func(n int) string { return m.place(e.places, n) })
	m.change.Notes = append(m.change.Notes, c.doubts...)
	return err
}

// repeated answers a request that has the key of the sweep's last change. change is what it would do now.
func (s *Service) repeated(
	ctx context.Context, p auth.Principal, sheet *Sheet, change *userapi.SweepChange,
) (*userapi.SweepChange, error) {
	if change.New+change.Replaced > 0 && !sheet.plan.Split.isEmpty() {
		return nil, command.ErrKeyConflict
	}
	first := sheet.plan.Change
	first.RowsFollow = sheet.plan.Split.isPending()
	first.Version, first.Where = sheet.Record.DefinitionVersion, change.Where
	return &first, s.describe(ctx, p, sheet.Record.Id, &first)
}

// versionFor returns the version for a submit: the one that it names, else that of the sweep, else the current one.
func (s *Service) versionFor(p auth.Principal, ref string, old *Sheet) (*definitions.Published, error) {
	published, err := s.cfg.Definitions.Find(p, ref)
	switch {
	case errors.Is(err, definitions.ErrNotFound):
		return nil, auth.Hide(err, definitions.ErrNotFound) // without the text of the request
	case err != nil:
		return nil, err
	case old != nil && published.Record.Name != old.Record.Definition:
		return nil, fmt.Errorf("%w: the sweep %s runs %s, and not %s; choose another name, or delete it first",
			ErrDiffers, old.Record.Name, old.Record.Definition, published.Record.Name)
	case old != nil && !strings.Contains(ref, "@"):
		published, err = s.cfg.Definitions.Find(p, versionOf(old.Record))
	}
	if err != nil {
		return nil, err
	}
	return published, s.cfg.Guard.Allow(p, auth.CreateJob, auth.Definition(published.Record.Name))
}

func versionOf(r *state.Sweep) string { return r.Definition + "@" + r.DefinitionVersion }

// rowsToCheck has at least one row, for the settings and resources, which rows without a job get, too.
func (m *merger) rowsToCheck() []int {
	if len(m.started) == 0 && m.old.Record.HasWork() {
		return []int{len(m.next.Rows) - 1}
	}
	return m.started
}

// place returns where the n-th row that gets a job is in the user's table.
func (m *merger) place(places []string, n int) string {
	if n >= len(m.origins) || m.origins[n] < 0 {
		return ""
	}
	return places[m.origins[n]]
}

// preview returns the first rows that get a job. If none does, it returns the first rows of the request.
func (m *merger) preview() (rows []userapi.SweepRow) {
	shown := *m.asked
	if len(m.started) > 0 {
		shown, shown.Rows = *m.next, nil
		for _, i := range m.started[:min(len(m.started), previewRows)] {
			shown.Rows = append(shown.Rows, m.next.Rows[i])
		}
	}
	shown.Kept, shown.HasVersions = nil, false // clients make a job from the cells
	n := min(len(shown.Rows), previewRows)
	sheet := new(Sheet)
	sheet.outline = &outline{Definition: m.definition, plan: &shown, stored: make([]*state.SweepRow, n)}
	for i := range n {
		row := sheet.RowView(i, sheet.Columns())
		rows = append(rows, userapi.SweepRow{Name: row.Name, Cells: row.Cells})
	}
	return rows
}
