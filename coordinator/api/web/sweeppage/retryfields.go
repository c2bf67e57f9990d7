package sweeppage

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"consort/coordinator/api/page"
	"consort/coordinator/sweeps"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/setting"
)

// retryField is a value that a retry can change.
type retryField struct {
	Name, Title, About, Unit string
	Value                    string // that all rows have now; "" if they differ, or have none
	Empty                    string // what the empty field means
	HasLines                 bool
	Choices                  []choice
}

const rowsDiffer = "differs between rows"

// isVaried reports whether the submit has given each row its own value for a name.
func (r *retrying) isVaried(name string) bool {
	return slices.ContainsFunc(r.Columns(), func(c sweeps.Column) bool { return c.Name == name && c.Kind == sweeps.Varied })
}

// field returns a field with the value that the rows have now. usual is what they get without one.
func (r *retrying) field(name, usual string) retryField {
	f := retryField{Name: name, Empty: usual}
	rows := r.failed
	if !r.isVaried(name) {
		rows = slices.Concat(r.failed, r.waiting)
	}
	for i, row := range rows {
		text := r.textOf(row, name)
		if i > 0 && text != f.Value {
			return retryField{Name: name, Empty: rowsDiffer}
		}
		f.Value = text
	}
	return f
}

// textOf returns a value or setting of a row as people type it.
func (r *retrying) textOf(row int, name string) string {
	if setting.Find(name) == nil {
		return strings.Join(r.RowValue(row, name), "\n")
	}
	text := strings.Join(r.RowSetting(row, name), " ")
	if seconds, err := strconv.Atoi(text); name == setting.RunLimitField && err == nil {
		return config.Duration(time.Duration(seconds) * time.Second).String()
	}
	return text
}

func (r *retrying) versionField(chosen *sweeps.RetryVersion) retryField {
	current := r.Definition.Version
	f := retryField{
		Name: versionField, Title: "Version of the code", Value: current,
		About: "The sweep has version " + current + ". A change also applies to rows that start later.",
	}
	if r.find(current) == nil {
		f.About = "The sweep has version " + current + ", which can no longer run."
	}
	for _, version := range r.versions {
		f.Choices = append(f.Choices, choice{version.Version, version.Version, version.Version == chosen.Version})
	}
	return f
}

// parameterFields returns those of the sweep's version, and then those that only other versions have.
func (r *retrying) parameterFields() (all []retryField) {
	if r.Definition.IsPrivate() { // they are signed
		return nil
	}
	versions := []*definition.Definition{r.Definition}
	for _, version := range r.versions {
		versions = append(versions, version.Definition)
	}

	isAdded := map[string]bool{}
	for _, d := range versions {
		for _, p := range d.Parameters {
			if p.Secret || isAdded[p.Name] || len(r.failed) == 0 && r.isVaried(p.Name) {
				continue
			}
			isAdded[p.Name] = true
			usual, defaults := r.defaults(func(v *definition.Definition) (string, bool) {
				if other := v.Parameter(p.Name); other != nil {
					return strings.Join(other.Default, ", "), true
				}
				return "", false
			})
			f := r.field(p.Name, usual)
			f.Title, f.Unit = page.FieldLabel(d, p.Name), p.Unit
			f.About = strings.TrimSpace(r.aboutVersions(p.Name)+" "+p.Description) + defaults
			f.HasLines = p.Multiplicity.Many() || strings.Contains(f.Value, "\n")
			if p.Multiplicity.Many() {
				f.About += "\n\nOne value on each line."
			}
			all = append(all, f)
		}
	}
	return all
}

// defaults returns what an empty field means. If that depends on the version that the user chooses, about has a paragraph
// with the default of each. of returns the default of a version, and whether that version has the field.
func (r *retrying) defaults(of func(*definition.Definition) (string, bool)) (usual, about string) {
	var texts, each []string
	for _, version := range r.versions {
		if text, has := of(version.Definition); has {
			texts = append(texts, text)
			each = append(each, cmp.Or(text, "none")+" in version "+version.Version)
		}
	}
	if text, has := of(r.Definition); has && r.find(r.Definition.Version) == nil {
		texts = append(texts, text)
	}
	if len(slices.Compact(texts)) > 1 {
		return "the version's default", "\n\nThe default is " + strings.Join(each, "; ") + "."
	}
	return strings.Join(texts[:min(len(texts), 1)], ""), ""
}

// aboutVersions says which other versions need a parameter, or have it although the sweep's version has not.
func (r *retrying) aboutVersions(name string) string {
	var needing, having []string
	for _, version := range r.versions {
		if slices.Contains(version.Needed, name) {
			needing = append(needing, version.Version)
		}
		if version.Parameter(name) != nil {
			having = append(having, version.Version)
		}
	}
	switch {
	case needing != nil:
		return "Needed for version " + strings.Join(needing, ", ") + "."
	case r.Definition.Parameter(name) == nil:
		return "Only for version " + strings.Join(having, ", ") + "."
	}
	return ""
}

func (r *retrying) resourceFields(chosen *sweeps.RetryVersion) (all []retryField) {
	if r.Definition.IsLeftToSlurm() { // its limits are signed options
		return nil
	}
	for _, kind := range definition.ResourceKinds {
		usual, defaults := r.defaults(func(v *definition.Definition) (string, bool) {
			usual, _, _ := kind.Limits(v.Limits)
			return usual, true
		})
		f := r.field(kind.Field(), usual)
		f.Title, f.About = kind.Title, kind.Allowed(chosen.Limits)+defaults
		canChange := slices.ContainsFunc(r.versions, func(v sweeps.RetryVersion) bool { return !kind.IsFixed(v.Limits) })
		if (canChange || f.Value != "") && (len(r.failed) > 0 || !r.isVaried(f.Name)) {
			all = append(all, f)
		}
	}
	return all
}

// durations returns the default and the longest run limit that the rows can have with a version of their code.
func (v *sweepView) durations(d *definition.Definition) definition.DurationRange {
	return v.Jobs.Durations(v.Record.Owner, d, v.Settings()[setting.SiteField])
}

func (r *retrying) settingFields(chosen *sweeps.RetryVersion) (all []retryField) {
	for _, s := range setting.All {
		if !sweeps.RetryChanges(s.Field) || page.IsSignedSetting(r.Definition, s.Field) {
			continue
		}
		f := r.field(s.Field, s.Fallback)
		f.Title, f.About = s.Title, s.About
		switch s.Field {
		case setting.RunLimitField:
			usual, defaults := r.defaults(func(v *definition.Definition) (string, bool) {
				return r.durations(v).Default.String(), true
			})
			f.About += " At most " + r.durations(chosen.Definition).Max.Text() + defaults
			f.Empty = cmp.Or(f.Empty, usual)
		case setting.MoreMemoryField:
			f.Choices = []choice{
				{"", cmp.Or(f.Empty, "default"), f.Value == ""},
				{"true", "yes", f.Value == "true"}, {"false", "no", f.Value == "false"},
			}
		}
		all = append(all, f)
	}
	return all
}

func (r *retrying) limitFields() []retryField {
	return []retryField{
		{Name: parallelField, Title: "Rows at once", Value: page.LimitText(int(r.Record.Parallel)), Empty: "no limit"},
		{
			Name: failuresField, Title: "Stop after", Unit: "failures", Empty: "no limit",
			Value: page.LimitText(int(r.Record.MaxFailures)),
		},
	}
}
