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
	"consort/shared/failpoint"
	"consort/shared/ids"
	"consort/shared/meter"
	"consort/shared/retry"
	"consort/shared/setting"
	"consort/shared/sweep"
	"consort/shared/userapi"
	"consort/shared/usertext"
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
	if err := checkSettingFields(r.Settings); err != nil {
		return nil, err
	}
	return whileChanged(ctx, func() (*userapi.SweepChange, error) { return s.submit(ctx, p, &r) })
}

// AllowSubmit checks whether p may submit any sweep at all.
func (s *Service) AllowSubmit(p auth.Principal) error {
	return s.cfg.Guard.Allow(p, auth.CreateJob, auth.Cluster)
}

// allowNew checks what a request needs that can create a sweep.
func (s *Service) allowNew(p auth.Principal, name string) error {
	if err := s.AllowSubmit(p); err != nil {
		return err
	}
	if !ids.ValidSweepName(name) {
		return fmt.Errorf("%w: the name of the sweep, %.80q, %s", command.ErrInvalid, name, ids.SweepNameRule)
	}
	if low, _, err := s.cfg.Files.LowSpace(); err != nil || low {
		return fmt.Errorf("submit a sweep: %w", content.ErrDiskLow)
	}
	return cmp.Or(s.checkLevel(), s.checkNameIsUsable(p, name))
}

// checkNameIsUsable refuses the name of a sweep that p owns, but of a code for which its token cannot be used.
func (s *Service) checkNameIsUsable(p auth.Principal, name string) error {
	return s.cfg.State.View(func(v *state.View) error {
		r, err := v.SweepNamed(p.Owner(), name)
		switch {
		case errors.Is(err, state.ErrNotFound):
			return nil
		case err == nil && r.IsVisible() && s.cfg.Guard.Allow(p, auth.ReadJob, auth.Sweep(r)) != nil:
			return fmt.Errorf("%w: the sweep %s runs a code that this token is not for; choose another name", ErrDiffers, name)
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

func (s *Service) submit(ctx context.Context, p auth.Principal, r *userapi.SubmitSweep) (*userapi.SweepChange, error) {
	counted := meter.From(ctx)
	defer counted.Scope()()
	old, err := s.Open(ctx, p, r.Name)
	if err != nil && !errors.Is(err, command.ErrNotFound) {
		return nil, err
	}
	published, err := s.versionFor(p, r.Definition, old)
	if err != nil {
		return nil, err
	}
	e := &expansion{service: s, caller: p}
	e.reader = reader{definition: published.Definition, files: r.Files, meter: counted}
	e.resolveLink = func(in *definition.Input, text string) string { return s.cfg.Jobs.ResolveLink(ctx, p, in, text) }
	asked, err := e.expand(ctx, r)
	if err != nil {
		return nil, err
	}

	m := &merger{old: old, asked: asked, definition: published.Definition, generation: 1, meter: counted}
	m.values = s.newSameValues(ctx, p, published.Definition)
	m.hasOwnNames = slices.ContainsFunc(e.axes, func(a *axis) bool { return a.isNamed })
	e.axes = nil // they can be large
	if old != nil {
		m.generation = old.Record.Generation + 1
	}
	if err := m.merge(r.Replace); err != nil {
		return nil, err
	}
	m.change.Where = m.askedRows()
	if old != nil && r.Key != "" && r.Key == old.plan.Key && !r.DryRun {
		return s.repeated(ctx, p, old, &m.change)
	}
	if len(m.next.Rows) > sweep.MaxRows {
		return nil, errTooManyRows(len(m.next.Rows))
	}
	c := &rowChecker{jobs: s.cfg.Jobs, caller: p, published: published, plan: m.next, secrets: e.secrets}
	if old != nil {
		c.existing = old.Record.Id
	}
	if err := c.check(ctx, m.rowsToCheck(), func(n int) string { return m.place(e.places, n) }); err != nil {
		return nil, err
	}

	change := &m.change
	change.Version, change.Notes = published.Definition.Version, append(change.Notes, c.doubts...)
	if published.Record.Status != command.SetDefinitionStatus_ACTIVE {
		change.Notes = append(change.Notes, published.Record.Notice())
	}
	if r.DryRun {
		change.First = m.preview()
		return change, nil
	}
	if old != nil && change.Jobs() == 0 && !old.Record.HasWork() {
		return change, s.describe(ctx, p, old.Record.Id, change)
	}
	return change, s.save(ctx, p, &saving{
		name: r.Name, published: published, plan: m.next, generation: m.generation, rows: m.started, secrets: e.secrets,
		old: old,
	}, change)
}

// repeated answers a request that has the key of the sweep's last change. change is what it would do now.
func (s *Service) repeated(
	ctx context.Context, p auth.Principal, sheet *Sheet, change *userapi.SweepChange,
) (*userapi.SweepChange, error) {
	if change.New+change.Replaced > 0 {
		return nil, command.ErrKeyConflict
	}
	first := sheet.plan.Change
	first.Version, first.Where = sheet.Record.DefinitionVersion, change.Where
	return &first, s.describe(ctx, p, sheet.Record.Id, &first)
}

// versionFor returns the version for a submit: the one that it names, else that of the sweep, else the current one.
func (s *Service) versionFor(p auth.Principal, ref string, old *Sheet) (*definitions.Published, error) {
	published, err := s.cfg.Definitions.Find(p, ref)
	switch {
	case errors.Is(err, definitions.ErrNotFound):
		return nil, definitions.ErrNotFound // without the text of the request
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

// preview returns the first rows of the request.
func (m *merger) preview() (rows []userapi.SweepRow) {
	n := min(len(m.asked.Rows), previewRows)
	sheet := &Sheet{outline: &outline{Definition: m.definition, plan: m.asked, stored: make([]*state.SweepRow, n)}}
	for i := range n {
		row := sheet.RowView(i, sheet.Columns())
		rows = append(rows, userapi.SweepRow{Name: row.Name, Cells: row.Cells})
	}
	return rows
}

// saving is a plan that is to become the next one of a sweep.
type saving struct {
	name       string
	old        *Sheet // nil for a new sweep
	published  *definitions.Published
	plan       *plan
	generation uint64
	rows       []int               // that get a job by it
	secrets    map[string][]string // nil: those of the plan stay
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
		return err
	}
	failpoint.Here("coordinator-after-sweep")
	if err := s.settle(ctx, id); err != nil { // the leader does it, too
		s.cfg.Logger.Warn("cannot settle a sweep yet", "sweep", id, "error", err)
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
		Varies:           usertext.Clip(strings.Join(n.plan.Columns, ", "), 200),
	}
	if len(body.Sources) > state.MaxSources {
		return nil, fmt.Errorf("%w: a sweep takes inputs from at most %d others", command.ErrTooLarge, state.MaxSources)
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

// View is Sheet.View with what depends on who asks: sources, readers, and why rows wait.
func (s *Service) View(p auth.Principal, sheet *Sheet) (userapi.Sweep, error) {
	view, r := sheet.View(), sheet.Record
	sources, _, err := s.Chain(p, r)
	for _, source := range sources {
		view.Sources = append(view.Sources, source.Name)
	}
	if r.Owner != p.Owner() && s.cfg.Guard.Allow(p, auth.ReadSources, auth.Sweep(r)) != nil {
		return view, err
	}
	view.Notes = append(view.Notes, sheet.describeGrowth(sources)...)
	view.Users, view.Groups = r.Sharing.GetUsers(), r.Sharing.GetGroups()
	if view.Reason == "" && r.WithoutJob() > 0 {
		view.Reason = s.whyRowsWait(r, sources)
	}
	return view, err
}

func (s *Service) whyRowsWait(r *state.Sweep, sources []*state.Sweep) string {
	if limit, room := s.roomOf(r.Owner); limit > 0 && room <= 0 {
		return fmt.Sprintf("further rows follow when jobs end; your limit is %d jobs at once", limit)
	}
	for _, source := range sources {
		if source.HasWork() || source.Counts.GetHeld() > 0 {
			return "rows wait for their inputs from " + source.Name
		}
	}
	return ""
}
