package sweeps

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// Summary returns what lists show of a sweep that p may read.
func (s *Service) Summary(p auth.Principal, r *state.Sweep) userapi.Sweep {
	view := summary(r)
	s.describeScript(p, &view)
	return view
}

func (s *Service) describeScript(p auth.Principal, view *userapi.Sweep) {
	view.Script = s.cfg.Definitions.ScriptName(view.Definition, view.DefinitionVersion)
	view.Command = s.cfg.Definitions.Command(p, view.Definition, view.DefinitionVersion)
}

func summary(r *state.Sweep) userapi.Sweep {
	return userapi.Sweep{
		ID: r.Id, Name: r.Name, Owner: r.Owner, Definition: r.Definition, DefinitionVersion: r.DefinitionVersion,
		Varies: r.Varies, Phase: string(r.Phase()), Version: r.Version, Reason: cmp.Or(whyHeldBack(r), r.Problem),
		HasVersions: r.OtherVersions, Paused: r.Paused, Parallel: int(r.Parallel), MaxFailures: int(r.MaxFailures),
		Created: state.Time(r.CreatedUs), Ended: state.Time(r.EndedUs),
		SlurmArray: r.SlurmArray, NoSlurmArray: r.NoSlurmArray,
		Counts: userapi.SweepCounts{
			Rows: int(r.Rows), Waiting: r.RowsIn(uws.Queued), Running: r.RowsIn(uws.Executing), Held: r.RowsIn(uws.Held),
			Completed: r.RowsIn(uws.Completed), Failed: r.RowsIn(uws.Error), Aborted: r.RowsIn(uws.Aborted),
		},
	}
}

// View returns the sweep with its values and failures, but without its sources and readers.
func (s *Sheet) View() userapi.Sweep {
	view := summary(s.Record)
	view.Values, view.Failures, view.Notes = s.fixedValues(), s.failures(), s.Notes()
	_, view.Differing = s.fixedNow()
	view.CoreSeconds, view.Destruction = max(0, s.coreSeconds), state.Time(s.destructionUs)
	if s.Record.HasWork() && whyHeldBack(s.Record) == "" {
		view.SecondsLeft = s.secondsPerRow() * (float64(view.Counts.Waiting) + float64(view.Counts.Running)/2)
	}
	return view
}

// Settings returns the settings of the last submit, by their fields of UWS.
func (s *Sheet) Settings() map[string][]string { return maps.Clone(s.plan.Settings) }

// fixed returns the values of all rows as a submit gives them, without secrets. The files are those of these values.
// URLs keep their keys, so this is only for the owner.
func (s *Sheet) fixed() (values map[string][]string, files map[string]userapi.SweepFile) {
	values, files = map[string][]string{}, map[string]userapi.SweepFile{}
	fixed, _ := s.fixedNow()
	for name, items := range fixed {
		for i, it := range items {
			text := cmp.Or(it.URL, it.Text)
			if it.SHA256 != "" {
				key := fmt.Sprintf("%s/%d/%s", name, i, it.Text)
				text, files[key] = "@"+key, s.plan.fileView(it)
			}
			values[name] = append(values[name], text)
		}
	}
	return values, files
}

func (p *plan) fileView(it item) userapi.SweepFile {
	if !it.IsFolder {
		return userapi.SweepFile{SHA256: it.SHA256, Size: it.Size, ContentType: it.ContentType}
	}
	members := map[string]userapi.SweepFile{}
	for _, e := range p.Folders[it.SHA256][1:] { // the first is the folder itself
		members[strings.TrimPrefix(e.Path, it.Text+"/")] = userapi.SweepFile{SHA256: e.SHA256, Size: e.Size}
	}
	return userapi.SweepFile{Size: it.Size, Members: members}
}

// fixedValues returns the parameters, inputs and resources that are the same in all rows, with the defaults of parameters.
func (s *Sheet) fixedValues() (all []userapi.Parameter) {
	fixed, differing := s.fixedNow()
	for _, p := range s.Definition.Parameters {
		v := userapi.Parameter{Name: p.Name, Values: s.texts(0, p.Name, fixed[p.Name]), Secret: p.Secret, Unit: p.Unit}
		isGiven := v.Values != nil ||
			slices.ContainsFunc(s.plan.Secrets, func(given secret) bool { return given.Name == p.Name })
		if v.Default = !isGiven; v.Default && !p.Secret {
			v.Values = p.Default
		}
		if !slices.Contains(s.plan.Columns, p.Name) && (isGiven || p.Default != nil && !s.hasOtherDefault(p.Name)) {
			all = append(all, v)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(fixed)) {
		if s.Definition.Parameter(name) == nil {
			all = append(all, userapi.Parameter{Name: name, Values: s.texts(0, name, fixed[name])})
		}
	}
	return slices.DeleteFunc(all, func(p userapi.Parameter) bool {
		return s.isOfSomeVersions(p.Name) || slices.Contains(differing, p.Name)
	})
}

// SameInAllRows returns the fixed values that no retry has changed.
func (s *Sheet) SameInAllRows() []userapi.Parameter {
	return slices.DeleteFunc(s.fixedValues(), func(p userapi.Parameter) bool { return slices.Contains(s.changed, p.Name) })
}

// measurePace returns the seconds from the end of one row to that of the next, since the first job of this run of the
// sweep started. It is 0 until some rows have ended.
func (s *Sheet) measurePace() float64 {
	const enough = 3
	ended, firstUs, lastUs := 0, int64(0), int64(0)
	for _, r := range s.rows {
		if r == nil || r.StartedUs < s.Record.ResumedUs || r.EndedUs == 0 {
			continue
		}
		if ended++; firstUs == 0 || r.StartedUs < firstUs {
			firstUs = r.StartedUs
		}
		lastUs = max(lastUs, r.EndedUs)
	}
	if ended < enough {
		return 0
	}
	return float64(lastUs-firstUs) / 1e6 / float64(ended)
}

// RowView returns a row for the JSON API, without its results. columns are those of Columns.
func (s *Sheet) RowView(i int, columns []Column) userapi.SweepRow {
	r := s.Row(i)
	view := userapi.SweepRow{
		Name: s.Name(i), Cells: map[string]string{}, Job: r.Job, Phase: string(r.Phase), Reason: r.Reason,
		CoreSeconds: r.CoreSeconds, Expired: r.Expired, DefinitionVersion: s.DefinitionOf(i).Version,
		LacksPrivate: r.lacksPrivate,
	}
	for _, c := range columns {
		switch cell := c.Cell(i); {
		case cell == "":
		case c.Kind != Returned:
			view.Cells[c.Name] = cell
		case view.Values == nil:
			view.Values = map[string]string{c.Name: cell}
		default:
			view.Values[c.Name] = cell
		}
	}
	return view
}

// View is Sheet.View with what depends on who asks: sources, readers, and why rows wait.
func (s *Service) View(p auth.Principal, sheet *Sheet) (userapi.Sweep, error) {
	view, r := sheet.View(), sheet.Record
	s.describeScript(p, &view)
	s.describeVersions(p, sheet, &view)
	s.OfferOtherSites(sheet, &view)
	view.Notes = append(view.Notes, s.staleNotes(sheet)...)
	recalls, err := s.recallNotes(r)
	if err != nil {
		return view, err
	}
	view.Notes = append(view.Notes, recalls...)
	if view.NoSlurmArray != "" {
		view.Notes = append(view.Notes, singleTasksNote+view.NoSlurmArray)
	}

	sources, _, err := s.Chain(p, r)
	for _, source := range sources {
		view.Sources = append(view.Sources, source.Name)
	}
	if r.Owner != p.Owner() && s.cfg.Guard.Allow(p, auth.ReadSources, auth.Sweep(r)) != nil {
		return view, err
	}
	view.Notes = append(view.Notes, sheet.describeGrowth(sources)...)
	view.Users, view.Groups = r.Sharing.GetUsers(), r.Sharing.GetGroups()
	if split := sheet.plan.Split; split != nil {
		if view.Notes = append(view.Notes, split.Notes...); view.Reason == "" && split.IsPending && r.WithoutJob() > 0 {
			view.Reason = split.waitsFor()
		}
	}
	if view.Reason == "" {
		view.Reason = s.awaitedByRows(p, sheet)
	}
	if view.Reason == "" && r.WithoutJob() > 0 {
		view.Reason = s.whyRowsWait(r, sources)
	}
	return view, err
}

func (s *Service) whyRowsWait(r *state.Sweep, sources []*state.Sweep) string {
	if r.Parallel > 0 && r.Room() <= 0 && r.Counts.GetRunning() > 0 {
		return "its limit is " + count(int(r.Parallel), "row") + " at once"
	}
	if limit, room := s.roomOf(r.Owner); limit > 0 && room <= 0 {
		return fmt.Sprintf("more rows will start when jobs end; your limit is %d jobs at once", limit)
	}
	for _, source := range sources {
		if !source.HasEnded() {
			return "rows wait for their inputs from " + source.Name
		}
	}
	return ""
}
