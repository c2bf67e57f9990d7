package sweeps

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"strings"

	"consort/shared/definition"
	"consort/shared/returned"
	"consort/shared/setting"
)

// Kind is where the cells of a column come from.
type Kind int

// The kinds of columns, in their order.
const (
	Varied   Kind = iota // a parameter, input or resource that varies
	Changed              // one that only retries have changed
	Kept                 // a column of the user's table that the code does not get
	Returned             // a value that the code has returned
	State                // something about the job of a row
)

// Column is a column of a sheet.
type Column struct {
	Name                   string
	Kind                   Kind
	Type                   returned.Type
	Unit, UCD, Description string
	IsInput                bool
	IsForConditions        bool // tables leave it out

	// Cell returns the value of a row with all its digits, or "" if it has none. An input has the name of its file, or
	// of the row that it comes from. Several values have blanks between them.
	Cell func(row int) string

	// UnitOf is set instead of Unit if the rows have returned a value in different units.
	UnitOf func(row int) string
	// RenamedFrom is the name of a returned value or a kept column that another column has, too.
	RenamedFrom string
}

// RunLimitColumn is the name of the column for run limits that retries have changed.
const RunLimitColumn = "run_limit"

// Columns returns what varies, what retries have changed, what is kept, what the code has returned, and its version.
func (s *Sheet) Columns() []Column {
	var all []Column
	for _, name := range s.plan.Columns {
		all = append(all, s.givenColumn(name, Varied))
	}
	for _, name := range slices.Concat(s.changed, s.changedByVersions()) {
		all = append(all, s.givenColumn(name, Changed))
	}
	given := len(all)
	all = s.appendReturned(all)
	all = slices.Insert(all, given, s.keptColumns(slices.Concat(all, s.StateColumns()))...)
	if s.plan.HasVersions {
		all = append(all, s.versionColumn(all))
	}
	return all
}

// StateColumns returns the columns about the job of a row.
func (s *Sheet) StateColumns() []Column {
	text := func(name, ucd, description string, cell func(*Row) string) Column {
		return Column{
			Name: name, Kind: State, Type: returned.Text, UCD: ucd, Description: description,
			Cell: func(row int) string { return cell(s.Row(row)) },
		}
	}
	failure := text("failure", "", "", func(r *Row) string { return r.failureID })
	site := text("site", "", "", func(r *Row) string { return r.Site })
	failure.IsForConditions, site.IsForConditions = true, true
	seconds := text("core_seconds", "time.duration", "Cores times run time, of all attempts", coreSeconds)
	seconds.Type, seconds.Unit = returned.Number, "s"
	return []Column{
		text("phase", "meta.code.status", "Phase of the row", func(r *Row) string { return string(r.Phase) }),
		text("reason", "meta.note", "Why the row has not completed, or notes on its values",
			func(r *Row) string { return r.Reason }),
		failure,
		text("job", "meta.id", "Job of the row", func(r *Row) string { return r.Job }),
		site,
		seconds,
	}
}

func coreSeconds(r *Row) string {
	if r.EndedUs == 0 {
		return ""
	}
	return strconv.FormatFloat(math.Round(r.CoreSeconds*1e6)/1e6, 'f', -1, 64) // times are in microseconds
}

func (s *Sheet) givenColumn(name string, kind Kind) Column {
	if name == setting.RunLimitField {
		return s.runLimitColumn()
	}
	c := Column{Name: name, Kind: kind, Type: typeOf(s.declaring(name), name)}
	if p := s.declaring(name).Parameter(name); p != nil {
		c.Unit, c.UCD, c.Description = p.Unit, p.UCD, cmp.Or(p.Title, p.Description)
	}
	if in := s.Definition.Input(name); in != nil {
		c.IsInput, c.Description = true, cmp.Or(in.Title, in.Description)
	}
	c.Cell = func(row int) string {
		d := s.DefinitionOf(row)
		if s.plan.HasVersions && !hasName(d, name) {
			return ""
		}
		items := s.plan.value(&s.plan.Rows[row], name)
		if _, isChanged := s.plan.Rows[row].Changes[name]; len(items) == 0 && !isChanged && d.Version != s.Definition.Version {
			items = s.plan.Former[name]
		}
		switch len(items) {
		case 0:
			return strings.Join(defaultOf(d, name), " ")
		case 1:
			if !c.IsInput {
				return s.veil.Cell(d, s.plan.textsOf(row), name, items[0].Text)
			}
			return s.veil.Reference(items[0].Text)
		default:
			return strings.Join(s.texts(row, name, items), " ")
		}
	}
	if p, asSent := s.declaring(name).Parameter(name), c.Cell; p != nil && p.Verbatim { // the column has a type
		c.Cell = func(row int) string { return p.Standard(asSent(row)) }
	}
	return c
}

func (s *Sheet) runLimitColumn() Column {
	usual := setting.Find(setting.RunLimitField).Texts(&setting.Values{
		RunLimit: new(int64(s.Definition.Duration.Default.Std().Seconds())),
	})
	return Column{
		Name: RunLimitColumn, Kind: Changed, Type: returned.Whole, Unit: "s", Description: "Run limit",
		Cell: func(row int) string {
			if lowered := s.Row(row).loweredLimit; lowered > 0 {
				return strconv.FormatInt(lowered, 10)
			}
			const field = setting.RunLimitField
			return slices.Concat(s.plan.Rows[row].Settings[field], s.plan.Settings[field], usual)[0]
		},
	}
}

// changedNames returns the names that retries have changed, except those that vary anyway.
func (p *plan) changedNames() (names []string) {
	add := func(name string) {
		if !slices.Contains(names, name) && !slices.Contains(p.Columns, name) {
			names = append(names, name)
		}
	}
	for i := range p.Rows {
		for name := range p.Rows[i].Changes {
			add(name)
		}
		if len(p.Rows[i].Settings[setting.RunLimitField]) > 0 {
			add(setting.RunLimitField)
		}
	}
	slices.Sort(names)
	return names
}

// resourceKind returns the resource with the name of a field, or nil.
func resourceKind(name string) *definition.ResourceKind {
	for i, kind := range definition.ResourceKinds {
		if strings.EqualFold(kind.Field(), name) {
			return &definition.ResourceKinds[i]
		}
	}
	return nil
}

func isSize(name string) bool {
	return name == definition.ResourcePrefix+"memory" || name == definition.ResourcePrefix+"scratch"
}

// defaultOf returns what a job gets for a name without a value.
func defaultOf(d *definition.Definition, name string) []string {
	if p := d.Parameter(name); p != nil {
		return p.Default
	}
	if kind := resourceKind(name); kind != nil {
		usual, _, _ := kind.Limits(d.Limits)
		return []string{usual}
	}
	return nil
}

// typeOf returns the type of the cells of a parameter, input or resource.
func typeOf(d *definition.Definition, name string) returned.Type {
	switch p := d.Parameter(name); {
	case p == nil && isResource(name) && !isSize(name):
		return returned.Whole
	case p == nil || p.ArraySize != "" || p.Multiplicity.Many() && len(p.Default) > 1:
		return returned.Text
	case p.Type == definition.Boolean:
		return returned.Boolean
	case p.Type == definition.Int || p.Type == definition.Long:
		return returned.Whole
	case p.Type.Numeric():
		return returned.Number
	}
	return returned.Text
}
