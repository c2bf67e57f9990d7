package sweeps

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"consort/shared/definition"
	"consort/shared/meter"
	"consort/shared/setting"
	"consort/shared/userapi"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// merger makes the next plan of a sweep from the stored one and that of a request.
type merger struct {
	old          *Sheet // nil for a new sweep
	asked        *plan
	definition   *definition.Definition // of asked
	generation   uint64                 // of next
	hasOwnNames  bool                   // the user has named the rows
	namesVersion bool                   // and may replace rows, so all rows must have that version
	onlyFailed   bool                   // rows that differ stay as they are, if they have completed or run
	keepsFailed  bool                   // the request is the leader's
	values       *sameValues
	isStale      func(*Row) bool // see staleTest
	meter        *meter.Meter

	next    *plan
	change  userapi.SweepChange
	started []int // the rows of next that get a job
	origins []int // of each of them: its row in asked, or -1

	keptPlaces []int // in next, of each kept column of asked
	hasNewKept bool

	differences []string
	expired     int
	fetched     int // rows that stay with what they got from a URL
}

const maxDifferences = 5

// merge fails if rows differ from the stored ones, unless they may be replaced.
func (m *merger) merge(mayReplace bool) error {
	next := *m.asked
	m.next, next.Rows = &next, make([]planRow, 0, len(m.asked.Rows))
	asked := make(map[string]int, len(m.asked.Rows))
	if m.old != nil {
		if err := m.meter.Take(m.old.Len() * oldRowMemory); err != nil {
			return err
		}
		if m.asked.Split.isPending() {
			return m.mergePending(mayReplace)
		}
		if err := m.alignColumns(); err != nil {
			return err
		}
		if err := m.alignKept(); err != nil {
			return err
		}
		next.HasVersions, next.Former = m.old.plan.HasVersions, m.old.formerValues(m.definition)
		m.keepNames()
		for i, r := range m.asked.Rows {
			asked[r.Name] = i
		}
		if err := m.mergeOldRows(asked, mayReplace); err != nil {
			return err
		}
	}
	for i, r := range m.asked.Rows {
		if _, isNew := asked[r.Name]; isNew || m.old == nil {
			m.change.New++
			r.Kept = m.mergeKept("", r.Kept)
			m.start(r, i)
		}
	}

	if len(next.Rows) > 0 && m.change.Replaced > 0 && !mayReplace {
		return fmt.Errorf("%w: the sweep %s already exists, and differs in %s: %s. Nothing was changed. Use "+
			"--replace to rerun these rows and the jobs that depend on them, or choose another name",
			ErrDiffers, m.old.Record.Name, count(m.change.Replaced, "row"), strings.Join(m.differences, "; "))
	}
	if m.old != nil && m.change.Kept > 0 && !maps.EqualFunc(m.old.plan.Settings, next.Settings, slices.Equal) {
		m.note("the settings have changed; the change applies only to rows that get a new job")
	}
	if m.expired > 0 {
		m.note("the files of %s have expired; to recompute a row, delete its job and submit the sweep again",
			count(m.expired, "completed row"))
	}
	if m.fetched > 0 {
		m.note("the files at the URLs of %s were not compared, and may have changed; to download them again, "+
			"delete the row's job and submit again, or choose another name", count(m.fetched, "kept row"))
	}
	return nil
}

func count(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

func (m *merger) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(m.change.Notes, text) {
		m.change.Notes = append(m.change.Notes, text)
	}
}

func (m *merger) start(r planRow, origin int) {
	r.Since = m.generation
	m.started, m.origins = append(m.started, len(m.next.Rows)), append(m.origins, origin)
	m.next.Rows = append(m.next.Rows, r)
}

// alignColumns refuses other columns than the sweep has, except for resources and for values that retries have made
// differ. next gets the order of the old ones.
func (m *merger) alignColumns() error {
	old, asked := m.old.plan.Columns, m.asked.Columns
	mayJoin := func(name string) bool { return isResource(name) || slices.Contains(m.old.changed, name) }
	essential := func(names []string) []string {
		return slices.DeleteFunc(slices.Sorted(slices.Values(names)), mayJoin)
	}
	if !slices.Equal(essential(old), essential(asked)) {
		return fmt.Errorf("%w: the sweep %s %s; choose another name, or delete it first",
			ErrDiffers, m.old.Record.Name, otherColumns(old, asked))
	}
	m.next.Columns = slices.Clone(old)
	for _, name := range asked {
		if !slices.Contains(old, name) {
			m.next.Columns = append(m.next.Columns, name)
		}
	}
	if !slices.Equal(old, m.next.Columns) { // the old rows get new cells, too
		if err := m.meter.Take(int(min(m.old.Record.Plan.Size, maxValueBytes))); err != nil {
			return err
		}
	}
	for i := range m.asked.Rows {
		m.asked.Rows[i].Cells = m.cellsOf(m.asked, &m.asked.Rows[i])
	}
	m.asked.Columns = m.next.Columns

	m.next.Folders = maps.Clone(m.old.plan.Folders)
	if m.next.Folders == nil {
		m.next.Folders = m.asked.Folders
	}
	maps.Copy(m.next.Folders, m.asked.Folders)
	return nil
}

func otherColumns(old, asked []string) string {
	switch {
	case len(old) == 0:
		return "is a single named job in which nothing varies, but this submission varies " +
			strings.Join(asked, ", ")
	case len(asked) == 0:
		return "varies " + strings.Join(old, ", ") + ", so a single job cannot use the same name"
	}
	return "varies " + strings.Join(old, ", ") + ", and not " + strings.Join(asked, ", ")
}

// cellsOf returns the cells of a row of another plan in the columns of next.
func (m *merger) cellsOf(p *plan, r *planRow) cells {
	if slices.Equal(p.Columns, m.next.Columns) {
		return r.Cells
	}
	row := make([]item, len(m.next.Columns))
	for i, name := range m.next.Columns {
		if items := p.given(r, name); len(items) > 0 {
			row[i] = items[0]
		}
	}
	return pack(row...)
}

// mergeOldRows adds the rows that the sweep has, and removes them from asked.
func (m *merger) mergeOldRows(asked map[string]int, mayReplace bool) error {
	old, unnamed, unnamedReplaced := m.old.plan, 0, 0
	isFixedSame := slices.Equal(old.Columns, m.next.Columns) && maps.EqualFunc(old.Fixed, m.next.Fixed, equalItems)

	shared, lacksFile := sharedChanges{}, m.asked.lacksFile()
	for i := range old.Rows {
		if err := cmp.Or(m.values.err, m.meter.Err()); err != nil {
			return err
		}
		before, state := &old.Rows[i], m.old.Row(i)
		r, origin := *before, -1
		r.Sources = ""
		if n, isAsked := asked[r.Name]; isAsked {
			r.Cells, r.Kept, origin = m.asked.Rows[n].Cells, m.mergeKept(r.Kept, m.asked.Rows[n].Kept), n
			delete(asked, r.Name)
		} else {
			r.Cells = m.cellsOf(old, before)
			if r.IsSurplus || mayReplace && lacksFile(r.Cells) {
				m.addSurplus(r)
				continue
			}
			unnamed++
			if m.old.Definition.Version == m.definition.Version { // the new sources lack the files of this row
				r.Sources = old.sourcesOf(before)
			}
		}
		r.IsSurplus = false

		runsAgain := origin >= 0 && (state.HasFailed() && !m.keepsFailed || before.IsSurplus)
		isSame := m.hasVersion(i) && (isFixedSame && before.Cells.equal(r.Cells) ||
			m.compare(before, &r, m.old.DefinitionOf(i), state.Job != "" && !runsAgain))
		if isSame && !runsAgain && !m.keepsFailed && m.isStale(state) {
			if isSame = !mayReplace; isSame {
				m.note(staleNote)
			}
		}
		switch {
		case !isSame && origin < 0 && m.definition.IsPrivate() && state.isUnstarted():
			return fmt.Errorf("%w: some rows, such as %s, have not started, and this command leaves them out, so "+
				"they would not be signed for the changed script; include all rows, or abort the sweep first. "+
				"Nothing was changed", ErrDiffers, r.Name)
		case !isSame && m.leaves(state, origin >= 0):
			m.note(userapi.EarlierRowsNote)
			r.Cells, r.Changes, m.next.HasVersions = m.cellsOf(old, before), before.Changes, true
			m.keep(r, state, origin >= 0)
		case !isSame:
			m.change.Replaced++
			if origin < 0 {
				unnamedReplaced++
			}
			r.Changes = keepResources(r.Changes)
			r.Settings = m.keepSettings(r.Settings)
			m.start(r, origin)
		case runsAgain:
			m.change.Again++
			m.start(r, origin)
		default:
			m.keep(r, state, origin >= 0)
		}
		m.next.Rows[i].Changes = shared.of(r.Changes)
	}
	if unnamed > 0 {
		m.note("the sweep has %s that this submission does not include; such rows stay in the sweep", count(unnamed, "row"))
	}
	if unnamedReplaced > 0 {
		m.note("the change also reruns %s that this submission does not include, and the jobs that depend on them",
			count(unnamedReplaced, "row"))
	}
	return m.values.err
}

// leaves reports whether a row of a script keeps its job although it differs. Rows that a submit does not have are not
// signed for its version.
func (m *merger) leaves(state *Row, isAsked bool) bool {
	return m.definition.IsPrivate() && (!isAsked || m.onlyFailed && !state.HasFailed() && !state.isUnstarted())
}

// hasVersion reports whether an old row has the version of the request. Rows that a retry has left at their version
// stay, unless the user asks for one version in all rows.
func (m *merger) hasVersion(row int) bool {
	has, asked := m.old.DefinitionOf(row).Version, m.definition.Version
	if has == asked || m.old.Definition.Version == asked && !m.namesVersion {
		return true
	}
	m.differ("the sweep used version %s, not %s (to change only the rows that failed, retry them with --version %[2]s)", has, asked)
	return false
}

func (m *merger) keep(r planRow, state *Row, isAsked bool) {
	m.next.Rows = append(m.next.Rows, r)
	if isAsked {
		m.change.Kept++
	}
	if isAsked && state.Phase == uws.Completed && state.Expired {
		m.expired++
	}
	if isAsked && (state.Phase == uws.Completed || state.Phase == uws.Executing) && m.fetchesInput(&r) {
		m.fetched++
	}
}

// fetchesInput reports whether a site fetches an input of a row from a URL, also for an identifier or a default.
func (m *merger) fetchesInput(r *planRow) bool {
	for i := range m.definition.Inputs {
		in := &m.definition.Inputs[i]
		items := m.next.given(r, in.Name)
		if len(items) == 0 && in.Default != "" {
			items = []item{{Text: in.Default}}
		}
		for _, it := range items {
			ref := in.ParseReference(it.Text)
			if it.SHA256 == "" && it.Sweep == "" && ref.Kind != definition.FromJob && !in.IsText(ref) {
				return true
			}
		}
	}
	return false
}

// keepSettings returns what a row keeps of its retries in a new version. A job script gets the time that it now asks for.
func (m *merger) keepSettings(settings map[string][]string) map[string][]string {
	if m.definition.IsLeftToSlurm() {
		settings = maps.Clone(settings)
		delete(settings, setting.RunLimitField)
	}
	return settings
}

func keepResources(changes map[string][]string) map[string][]string {
	changes = maps.Clone(changes)
	maps.DeleteFunc(changes, func(name string, _ []string) bool { return !isResource(name) })
	return changes
}

// compare reports whether the job of a row would get the same values, and updates what retries have changed in r. A
// value is the same if it is that of the submit before, or that of a retry. Other resources are no difference, but a
// row that keeps its job remembers those that the job got.
func (m *merger) compare(before, r *planRow, d *definition.Definition, keepsJob bool) (isSame bool) {
	old := m.old.plan
	isSame, r.Changes = true, maps.Clone(r.Changes)
	for _, name := range slices.Concat(old.names(before), m.next.names(r)) {
		now, had := orDefault(d, name, m.next.given(r, name)), orDefault(d, name, old.value(before, name))
		switch {
		case !isResource(name) && (d.Parameter(name) == nil) != (m.definition.Parameter(name) == nil):
			// Only one of the versions has this parameter.
		case m.values.same(m.next, name, orDefault(d, name, old.given(before, name)), now):
		case m.values.same(m.next, name, had, now):
			delete(r.Changes, name)
		case isResource(name):
			m.note("%s has changed; the change applies only to rows that get a new job", name)
			if delete(r.Changes, name); keepsJob {
				r.Changes = withChange(r.Changes, map[string][]string{name: itemTexts(had)})
			}
		default:
			isSame = false
			m.differIn(name, r, had, now)
		}
	}
	return isSame
}

func withChange(old, change map[string][]string) map[string][]string {
	if len(old) == 0 {
		return maps.Clone(change)
	}
	merged := maps.Clone(old)
	maps.Copy(merged, change)
	return merged
}

func orDefault(d *definition.Definition, name string, items []item) []item {
	if len(items) == 0 {
		return textItems(defaultOf(d, name))
	}
	return items
}

func (m *merger) differIn(name string, r *planRow, had, now []item) {
	place := name
	if slices.Contains(m.next.Columns, name) {
		place = fmt.Sprintf("%s of row %s", name, r.Name)
	}
	before, after := describe(had), describe(now)
	hasOtherKey := func(a, b item) bool { return a.Text == b.Text && a.URL != b.URL }
	if slices.EqualFunc(had, now, hasOtherKey) {
		m.differ("the URL for %s has a different access key, so it could return a different file", place)
		return
	}
	if before == after {
		m.differ("%s comes from a different source, or its source sweep has more rows", place)
		return
	}
	m.differ("%s was %s and is %s now", place, before, after)
}

func (m *merger) differ(format string, args ...any) {
	switch text := fmt.Sprintf(format, args...); {
	case slices.Contains(m.differences, text) || len(m.differences) > maxDifferences:
	case len(m.differences) == maxDifferences:
		m.differences = append(m.differences, "and more")
	default:
		m.differences = append(m.differences, text)
	}
}

func describe(items []item) string {
	var texts []string
	for _, it := range items {
		text := usertext.Clip(it.Text, 80)
		if it.SHA256 != "" {
			text += " (SHA-256 " + it.SHA256[:8] + "…)"
		}
		texts = append(texts, text)
	}
	if len(texts) == 0 {
		return "not given"
	}
	return usertext.Clip(strings.Join(texts, ", "), 200)
}
