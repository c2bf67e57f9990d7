package sweeps

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/definitions"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/returned"
	"consort/shared/setting"
	"consort/shared/sweep"
	"consort/shared/units"
	"consort/shared/userapi"
	"consort/shared/usertext"
)

// A row has the version of its job. Each new job gets the version of the sweep, so no plan stores one for a row.

// DefinitionOf returns the version of the code with which a row runs or ran.
func (s *Sheet) DefinitionOf(row int) *definition.Definition {
	if s.current(row) == nil {
		return s.Definition
	}
	return cmp.Or(s.rows[row].definition, s.Definition)
}

// countVersions notes the versions that the rows have, the oldest first.
func (s *Sheet) countVersions() {
	s.rowsOf = map[string]int{s.Definition.Version: s.Len()}
	if s.versions = []*definition.Definition{s.Definition}; !s.plan.HasVersions {
		return
	}
	s.versions, s.rowsOf = nil, map[string]int{}
	for row := range s.Len() {
		d := s.DefinitionOf(row)
		if s.rowsOf[d.Version]++; s.rowsOf[d.Version] == 1 {
			s.versions = append(s.versions, d)
		}
	}
	slices.SortFunc(s.versions, func(a, b *definition.Definition) int { return sweep.CompareNames(a.Version, b.Version) })
}

// Versions returns those that the rows have, the oldest first.
func (s *Sheet) Versions() (all []string) {
	for _, d := range s.versions {
		all = append(all, d.Version)
	}
	return all
}

// Outputs returns the outputs of all versions that the rows have.
func (s *Sheet) Outputs() []definition.Output {
	all := slices.Clip(s.Definition.Outputs)
	for _, d := range s.versions {
		for _, o := range d.Outputs {
			if !slices.ContainsFunc(all, func(known definition.Output) bool { return known.Name == o.Name }) {
				all = append(all, o)
			}
		}
	}
	return all
}

// hasOtherDefault reports whether the default of a parameter depends on the row's version.
func (s *Sheet) hasOtherDefault(name string) bool {
	return slices.ContainsFunc(s.versions, func(d *definition.Definition) bool {
		return !slices.Equal(defaultOf(d, name), defaultOf(s.Definition, name))
	})
}

// declaring returns a version that has a parameter: that of the sweep, unless only other rows have it.
func (s *Sheet) declaring(name string) *definition.Definition {
	for _, d := range s.versions {
		if s.Definition.Parameter(name) == nil && d.Parameter(name) != nil {
			return d
		}
	}
	return s.Definition
}

// isOfSomeVersions reports whether a name is a parameter that the versions of some rows lack.
func (s *Sheet) isOfSomeVersions(name string) bool {
	return s.declaring(name).Parameter(name) != nil &&
		slices.ContainsFunc(s.versions, func(d *definition.Definition) bool { return d.Parameter(name) == nil })
}

// changedByVersions returns the parameters that differ between rows only because their versions do.
func (s *Sheet) changedByVersions() (names []string) {
	for _, d := range s.versions {
		for _, p := range d.Parameters {
			differs := s.isOfSomeVersions(p.Name) || s.plan.Fixed[p.Name] == nil && s.hasOtherDefault(p.Name)
			if differs && !p.Secret && !slices.Contains(slices.Concat(s.plan.Columns, s.changed, names), p.Name) {
				names = append(names, p.Name)
			}
		}
	}
	return names
}

// formerValues returns plan.Former for a plan of another version.
func (s *Sheet) formerValues(next *definition.Definition) map[string][]item {
	former := map[string][]item{}
	for _, values := range []map[string][]item{s.plan.Former, s.plan.Fixed} {
		for name, items := range values {
			if s.plan.HasVersions && next.Parameter(name) == nil && s.declaring(name).Parameter(name) != nil {
				former[name] = items
			}
		}
	}
	return former
}

const versionUCD = "meta.version"

// versionColumn returns the column with the version of each row, under a name that the code does not use.
func (s *Sheet) versionColumn(others []Column) Column {
	name := "version"
	for hasColumn(others, name) || s.Definition.Parameter(name) != nil || s.Definition.Input(name) != nil {
		name = "code_" + name
	}
	return Column{
		Name: name, Kind: Changed, Type: returned.Text, UCD: versionUCD, Description: "Version of the code",
		Cell: func(row int) string { return s.DefinitionOf(row).Version },
	}
}

func (s *Service) describeVersions(p auth.Principal, sheet *Sheet, view *userapi.Sweep) {
	view.NewerVersion = s.cfg.Definitions.Newer(p, view.Definition, view.DefinitionVersion)
	view.HasVersions = sheet.rowsOf[view.DefinitionVersion] < sheet.Len()
	view.Versions = s.codeVersions(sheet)
}

func (s *Service) codeVersions(sheet *Sheet) (all []userapi.SweepVersion) {
	for _, d := range sheet.versions {
		v := userapi.SweepVersion{Version: d.Version, Rows: sheet.rowsOf[d.Version]}
		if published, err := s.cfg.Definitions.Get(d.Name + "@" + d.Version); err == nil {
			v.Notice = published.Record.Notice()
		}
		all = append(all, v)
	}
	return all
}

// notesOn returns what the user must know about the version and the pause of a sweep that is submitted or retried.
func (s *Service) notesOn(p auth.Principal, n *saving) (notes []string) {
	r := n.published.Record
	if notice := r.Notice(); notice != "" {
		notes = append(notes, notice)
	}
	if n.old == nil {
		return notes
	}
	if newer := s.cfg.Definitions.Newer(p, r.Name, r.Version); newer != "" {
		notes = append(notes, newerText(n.name, r, newer))
	}
	if n.old.Record.Paused {
		notes = append(notes, "the sweep is paused; continue it with: consort sweep resume "+n.name)
	}
	return notes
}

func newerText(name string, r *state.Definition, newer string) string {
	return fmt.Sprintf("the sweep runs %s %s, and the newer version %s exists. For the rows that failed or wait: "+
		"consort sweep retry %s --version %[3]s. For all rows: submit %[1]s@%[3]s with --replace",
		r.Name, r.Version, newer, name)
}

// versionOfRetry returns the version that a retry names, or else that of the sweep.
func (s *Service) versionOfRetry(old *Sheet, version string) (*definitions.Published, error) {
	owner, name := s.cfg.Guard.ActingFor(old.Record.Owner), old.Record.Definition
	if version = strings.TrimPrefix(usertext.Trim(version), name+"@"); version == "" {
		return s.cfg.Definitions.Find(owner, versionOf(old.Record))
	}
	published, err := s.cfg.Definitions.Find(owner, name+"@"+version)
	if errors.Is(err, definitions.ErrNotFound) && !auth.IsLapsed(err) {
		return nil, fmt.Errorf("%w: %s has no version %.40q that you may run; see: consort definition show %[2]s",
			command.ErrInvalid, name, version)
	} else if err != nil {
		return nil, err
	}
	for _, before := range old.Definition.Parameters {
		now := published.Definition.Parameter(before.Name)
		if now == nil {
			continue
		}
		if now.Name != before.Name || now.Secret != before.Secret || before.Unit != "" && !units.Same(now.Unit, before.Unit) {
			return nil, fmt.Errorf("%w: version %s has changed the unit or spelling of the parameter %s, or "+
				"whether it is secret, so one sweep cannot have rows of both versions; submit %s@%[2]s with "+
				"--replace, or under another name",
				command.ErrInvalid, published.Record.Version, before.Name, name)
		}
	}
	return published, nil
}

// isDropped reports whether a submit or a retry has given a fixed value that a version of the code does not know.
func (s *Sheet) isDropped(d *definition.Definition, name string) bool {
	isGiven := s.plan.Fixed[name] != nil || name != setting.RunLimitField && slices.Contains(s.changed, name)
	return isGiven && !hasName(d, name)
}

// hasName reports whether the jobs of a version can be given a value with a name.
func hasName(d *definition.Definition, name string) bool {
	return isResource(name) || d.Parameter(name) != nil || d.Input(name) != nil
}

// otherVersions counts the rows that keep a job of another version than the sweep gets.
func (n *saving) otherVersions() (rows int) {
	for i := 0; n.plan.HasVersions && i < n.old.Len(); i++ {
		if n.plan.Rows[i].Since < n.generation && n.old.DefinitionOf(i).Version != n.published.Record.Version {
			rows++
		}
	}
	return rows
}
