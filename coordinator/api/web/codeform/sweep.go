package codeform

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/gofiber/fiber/v2"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/coordinator/sweeps"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/setting"
	"consort/shared/sweep"
	"consort/shared/userapi"
)

// A sweep has these fields, besides those of vary.go and table.go:
//
//	form.name     its name
//	form.replace  is set if rows that differ from those of the sweep with this name run again
//	form.count    the number of jobs that the button Run names
//	form.pair, form.reuse, form.parallel, form.failures, form.limits  see sweepOptions
const (
	nameField     = "form.name"
	parallelField = "form.parallel"
	failuresField = "form.failures"
)

// unsentSHA256 stands for a file that is not stored yet. Any SHA-256 will do for a count.
var unsentSHA256 = strings.Repeat("0", 64)

// sweepOptions are as the user has typed them.
type sweepOptions struct {
	Pair, Reuse           bool
	Parallel, MaxFailures string
	// Limits is ID/PARALLEL/FAILURES of the sweep that is run again, as the form first showed them.
	Limits string
}

func readSweepOptions(form *request.Form) sweepOptions {
	return sweepOptions{
		Pair: form.TakeAll("form.pair") != nil, Reuse: form.TakeAll("form.reuse") != nil,
		Parallel: last(form.TakeAll(parallelField)), MaxFailures: last(form.TakeAll(failuresField)),
		Limits: last(form.TakeAll("form.limits")),
	}
}

// addLimits reads the limits. The sweep from which the form was filled keeps those that the user has not changed, and
// loses those that the user has removed.
func (f *codeForm) addLimits(s *submit, o sweepOptions) {
	s.Parallel, s.MaxFailures = s.limit(parallelField, o.Parallel), s.limit(failuresField, o.MaxFailures)
	shown := strings.Split(o.Limits, "/")
	if len(shown) != 3 {
		return
	}
	earlier, err := f.Sweeps.Head(f.ctx, f.user, s.Name)
	if err != nil || earlier.Id != shown[0] {
		return
	}

	merge := func(limit *int, typed, shown string, current uint32) *int {
		switch {
		case strings.TrimSpace(typed) != shown:
			return cmp.Or(limit, new(0))
		case current > 0:
			return new(int(current))
		}
		return nil
	}
	s.Parallel = merge(s.Parallel, o.Parallel, shown[1], earlier.Parallel)
	s.MaxFailures = merge(s.MaxFailures, o.MaxFailures, shown[2], earlier.MaxFailures)
}

// limit returns nil for an empty field.
func (s *submit) limit(field, text string) *int {
	if strings.TrimSpace(text) == "" {
		return nil
	}
	n, err := page.ParseLimit(text)
	if err != nil {
		s.problems = append(s.problems, definition.Problem{Name: field, Why: err.Error()})
	}
	return &n
}

// isSweep reports whether something varies.
func (f *codeForm) isSweep(a *answers) bool {
	inputVaries := func(in definition.Input) bool { return a.inputs[in.Name].varies(&in) }
	isOn := func(v *varying) bool { return v.On }
	return a.table.On || slices.ContainsFunc(f.code.Inputs, inputVaries) ||
		slices.ContainsFunc(slices.Collect(maps.Values(a.varied)), isOn)
}

// suggestedName returns a name that no other sweep of the user is likely to have, and that no other guest can guess.
func (f *codeForm) suggestedName() string {
	if f.Guard.IsGuest(f.user) {
		return auth.Unguessable(f.code.Name)
	}
	const room = 48
	return f.code.Name[:min(len(f.code.Name), room)] + time.Now().UTC().Format("-0102-150405")
}

// submit is the request of a form for a sweep.
type submit struct {
	userapi.SubmitSweep
	problems  []definition.Problem // that only the form can see
	notes     []string
	hasUnsent bool         // it has files of which only the names are known
	choice    sweep.Choice // that has given Rows
}

func (f *codeForm) newSubmit(a *answers) *submit {
	s := &submit{notes: slices.Clone(a.table.notes), SubmitSweep: userapi.SubmitSweep{
		Name: a.name, Definition: f.published.Record.Ref(), Replace: a.replace, Values: maps.Clone(a.request.Parameters),
		Settings: map[string][]string{}, Files: map[string]userapi.SweepFile{}, AllowRetracted: a.request.AllowsRetracted,
	}}
	s.Pair, s.Reuse, s.choice = a.options.Pair, a.options.Reuse, a.table.choice
	f.addLimits(s, a.options)
	if rows := a.table.rows; rows != nil {
		s.Rows = new(*rows)
		s.Rows.Rows = slices.Clone(rows.Rows)
	}
	for _, set := range setting.All {
		if texts := set.Texts(&a.request.Values); len(texts) > 0 {
			s.Settings[set.Field] = texts
		}
	}
	for _, kind := range definition.ResourceKinds { // the form always sends them
		if usual, _, _ := kind.Limits(f.code.Limits); last(s.Values[kind.Field()]) == usual {
			delete(s.Values, kind.Field())
		}
	}
	maps.DeleteFunc(s.Values, func(name string, _ []string) bool { return a.table.column(name) >= 0 })

	for i := range f.code.Inputs {
		s.addInput(&f.code.Inputs[i], a)
	}
	for _, p := range f.code.Parameters {
		if v := a.varied[p.Name]; v != nil && v.On {
			delete(s.Values, p.Name)
			s.Each = append(s.Each, v.each(p.Name))
			if why := v.problem(); why != "" {
				s.problems = append(s.problems, definition.Problem{Name: p.Name, Why: why})
			}
		}
	}
	f.orderAsBefore(s)
	return s
}

// orderAsBefore gives what varies the order that it has in the sweep with this name. The names of rows follow it.
func (f *codeForm) orderAsBefore(s *submit) {
	earlier, err := f.Sweeps.Open(f.ctx, f.user, s.Name)
	if err != nil {
		return // mostly, there is none
	}
	columns := earlier.Columns()
	place := func(each userapi.Each) int {
		return slices.IndexFunc(columns, func(c sweeps.Column) bool { return c.Name == each.Name })
	}
	slices.SortStableFunc(s.Each, func(a, b userapi.Each) int { return place(a) - place(b) })
}

// addInput adds the files of an input: for all rows, one for each row, or for the rows of the table that name them.
func (s *submit) addInput(in *definition.Input, a *answers) {
	answer := a.inputs[in.Name]
	values, uploads := answer.chosen(in)
	for _, name := range answer.unsentFiles() {
		unsent := jobs.Upload{FileName: name, Content: content.File{SHA256: unsentSHA256}}
		uploads = append(uploads, unsent)
	}
	var files []string
	for i, u := range uploads {
		key := fmt.Sprintf("%s/%d/%s", in.Name, i, cmp.Or(u.FileName, in.Name))
		s.Files[key] = userapi.SweepFile{SHA256: u.Content.SHA256, Size: u.Content.Size, ContentType: u.ContentType}
		files, s.hasUnsent = append(files, "@"+key), s.hasUnsent || u.Content.SHA256 == unsentSHA256
	}

	delete(s.Values, in.Name)
	varies := answer.varies(in)
	if column := a.table.column(in.Name); column >= 0 {
		s.nameFiles(in, column, files)
		files, varies = nil, false
	}
	switch values = append(values, files...); {
	case varies && answer.sweep != "" && slices.Equal(values, []string{answer.sweep}):
		s.Each = append(s.Each, userapi.Each{Name: in.Name, Text: answer.sweep})
	case varies && isSplit(values):
		s.Each = append(s.Each, userapi.Each{Name: in.Name, Text: values[0]})
	case varies && len(values) == 0:
		s.problems = append(s.problems, definition.Problem{Name: in.Name, Why: "choose its files, or a sweep " +
			"whose results it should use; each file gives one row"})
	case varies && slices.Contains(values, answer.sweep):
		s.problems = append(s.problems, definition.Problem{Name: in.Name, Why: "can vary by files or by a sweep, " +
			"not both; choose either files or the results of a sweep"})
	case varies:
		s.Each = append(s.Each, userapi.Each{Name: in.Name, Values: values})
	case len(values) > 0:
		s.Values[in.Name] = values
	}
}

// nameFiles replaces the names of files in a column of the table by the uploaded files.
func (s *submit) nameFiles(in *definition.Input, column int, files []string) {
	byName, used := map[string]string{}, map[string]bool{}
	for _, file := range files {
		if byName[path.Base(file)] != "" {
			why := fmt.Sprintf("has two files with the name %s, so that name in the table is ambiguous", path.Base(file))
			s.problems = append(s.problems, definition.Problem{Name: in.Name, Why: why})
		}
		byName[path.Base(file)] = file
	}
	for i, line := range s.Rows.Rows {
		if column >= len(line.Cells) || line.Cells[column] == "" {
			continue
		}
		cell := line.Cells[column]
		name := path.Base(strings.TrimPrefix(cell, "@"))
		mayBeReference := strings.Contains(cell, ":") || in.Takes(definition.FromID) && byName[name] == ""
		isReference := mayBeReference && !strings.HasPrefix(cell, "@") && byName[cell] == ""
		if isReference {
			continue
		}
		s.Rows.Rows[i].Cells = slices.Clone(line.Cells)
		s.Rows.Rows[i].Cells[column], used[name] = cmp.Or(byName[name], "@"+name), true
	}
	maps.DeleteFunc(byName, func(name, _ string) bool { return used[name] })
	if unused := slices.Sorted(maps.Keys(byName)); len(unused) > 0 {
		s.notes = append(s.notes, fmt.Sprintf("no row of the table uses %s of %s, such as %s",
			page.Count(len(unused), "file"), in.Name, unused[0]))
	}
	for _, file := range byName {
		delete(s.Files, file[1:])
	}
}

// tally is what a sweep would start.
type tally struct {
	Jobs     int
	Counted  bool // else the form has a problem, or a table that is not sent yet
	Headline string
	Details  string
	Estimate string // of the core time
	Notes    []string
	CanTry   bool   // the sweep is new, or has only the row of a trial
	TriedURL string // of the sweep, if the first row has just started
	Differs  bool   // the sweep with this name has other values

	Columns []string
	First   [][]string // rows
	More    string

	problems []definition.Problem
}

// count checks and counts the rows of a sweep, and starts nothing.
func (f *codeForm) count(a *answers, s *submit) *tally {
	t := &tally{Headline: "The rows are not counted yet", problems: slices.Concat(a.problems, s.problems)}
	if a.table.unsent {
		t.Details = "Counting the rows uploads the table to the server, but starts no jobs."
		return t
	}
	if version := f.otherVersion(s.Name); version != "" && !s.Replace {
		t.Differs = true
		t.problems = append(t.problems, definition.Problem{Name: nameField, Why: fmt.Sprintf(
			"this sweep has version %s of the code, and the form is for version %s. Choose another name, or tick "+
				"“Replace” to run all rows with version %[2]s", version, f.code.Version)})
	}
	var change *userapi.SweepChange
	if len(t.problems) == 0 {
		trial := s.SubmitSweep
		if trial.DryRun = true; s.hasUnsent && ids.ValidSweepName(trial.Name) {
			trial.Name = auth.Unguessable("trial") // such files cannot be compared with those of an earlier submit
		}
		var err error
		change, err = f.Sweeps.Submit(f.ctx, f.user, trial)
		t.Differs, t.problems = errors.Is(err, sweeps.ErrDiffers), sweepProblems(trial.Name, err)
	}
	if len(t.problems) > 0 {
		first := f.summary(t.problems[:1])[0]
		t.Details = strings.TrimPrefix(first.Name+": ", ": ") + first.Text
		return t
	}
	t.describe(change, append(s.notes, change.Notes...))
	if !change.RowsFollow {
		t.Estimate = f.estimate(a, t.Jobs)
	}
	return t
}

// otherVersion returns the version of the sweep with a name if that is not the version of the form, and otherwise "".
func (f *codeForm) otherVersion(name string) string {
	earlier, err := f.Sweeps.Head(f.ctx, f.user, name)
	if err != nil || earlier.Definition != f.code.Name || earlier.DefinitionVersion == f.published.Record.Version {
		return ""
	}
	return earlier.DefinitionVersion
}

// estimate returns the core time of some jobs from that of earlier ones, or "" if there were none, or if rows
// have resources of their own.
func (f *codeForm) estimate(a *answers, count int) string {
	run := f.Jobs.RunStats(f.user, f.code.Name).MedianRun
	isInTable := func(kind definition.ResourceKind) bool { return a.table.column(kind.Field()) >= 0 }
	if run == nil || slices.ContainsFunc(definition.ResourceKinds[:], isInTable) {
		return ""
	}
	cores := state.CoresOf(f.Jobs.Plan(f.user, f.published, a.request).Spec.Resources)
	seconds := run.Seconds() * float64(cores) * float64(count)
	if seconds < 1 {
		return ""
	}
	return "about " + page.CoreTime(seconds)
}

// sweepProblems is httperror.Problems for a submit under a name.
func sweepProblems(name string, err error) []definition.Problem {
	if !ids.ValidSweepName(name) {
		return []definition.Problem{{Name: nameField, Why: ids.SweepNameRule}}
	}
	problems := httperror.Problems(err)
	for i, p := range problems {
		if errors.Is(err, sweeps.ErrDiffers) {
			why := strings.TrimPrefix(p.Why, sweeps.ErrDiffers.Error()+": ")
			problems[i].Name, problems[i].Why = nameField, why
		}
		if p.Value != "" { // the user sees many values
			problems[i].Why = fmt.Sprintf("the value “%s”: %s", p.Value, p.Why)
		}
	}
	return problems
}

func (t *tally) describe(change *userapi.SweepChange, notes []string) {
	t.Jobs, t.Counted, t.Headline = change.Jobs(), true, page.Count(change.Jobs(), "job")
	t.CanTry = t.Jobs > 1 && change.Kept == 0 && change.Again+change.Replaced <= 1
	for _, note := range notes {
		t.Notes = append(t.Notes, page.Sentence(page.ForBrowser(note)))
	}
	if change.New < change.Jobs()+change.Kept {
		t.Details = fmt.Sprintf("A sweep with this name already exists. New rows: %d. Rows that run again: %d. "+
			"Unchanged rows: %d.",
			change.New, change.Again+change.Replaced, change.Kept)
	}

	if change.RowsFollow {
		t.Headline, t.CanTry = "one job for each file", false
		return
	}

	names := map[string]string{}
	for _, row := range change.First {
		maps.Copy(names, row.Cells)
	}
	t.Columns = slices.Sorted(maps.Keys(names))
	for _, row := range change.First {
		cells := []string{sweep.ShortName(row.Name)}
		for _, name := range t.Columns {
			cells = append(cells, row.Cells[name])
		}
		t.First = append(t.First, cells)
	}
	if more := cmp.Or(change.Jobs(), change.Kept) - len(t.First); more > 0 {
		t.More = page.Count(more, "more row")
	}
}

// startsOneJob is false if a submit of one row starts none, or replaces other rows because of its fixed values.
func (f *codeForm) startsOneJob(s *submit) (bool, error) {
	trial := s.SubmitSweep
	trial.DryRun = true
	change, err := f.Sweeps.Submit(f.ctx, f.user, trial)
	if errors.Is(err, sweeps.ErrDiffers) {
		return false, nil
	}
	return err == nil && change.Jobs() == 1, err
}

// KeptMinutes is for how long the form keeps uploaded files.
func (*tally) KeptMinutes() int { return int(keepUploads.Minutes()) }

// postSweep starts a sweep if the user has pressed Run, and the button has named the right number of jobs. Otherwise
// it shows the form with that number, also after it has started only the first row.
func (f *codeForm) postSweep(c *fiber.Ctx, a *answers, key string) error {
	s := f.newSubmit(a)
	a.tally = f.count(a, s)
	switch {
	case len(a.tally.problems) > 0:
		c.Status(http.StatusUnprocessableEntity)
		return f.send(c, a, a.tally.problems, key)
	case a.button == "try":
		s.OnlyFirst = true
		if startsOne, err := f.startsOneJob(s); err != nil {
			return err
		} else if !startsOne {
			a.tally.Notes = append(a.tally.Notes, "Nothing has started: a sweep with this name already exists. "+
				"Choose another name.")
			return f.send(c, a, nil, key)
		}
	case a.button != "":
		return f.send(c, a, nil, key)
	case a.tally.Jobs > 0 && a.count != strconv.Itoa(a.tally.Jobs): // no job: the form was sent twice
		a.tally.Notes = append(a.tally.Notes, "Nothing has started yet. Check the number of jobs, then run them.")
		return f.send(c, a, nil, key)
	}

	var files []content.File
	for _, file := range s.Files {
		files = append(files, content.File{SHA256: file.SHA256, Size: file.Size})
	}
	err := f.Sweeps.Hold(f.ctx, f.user, s.Name, files)
	if err == nil {
		_, err = f.Sweeps.Submit(f.ctx, f.user, s.SubmitSweep)
	}
	if answer := httperror.Classify(err); err != nil && answer.Status != http.StatusInternalServerError {
		c.Status(answer.Status)
		return f.send(c, a, sweepProblems(s.Name, err), key)
	}
	if err != nil {
		return err
	}
	if s.OnlyFirst {
		a.tally = f.count(a, f.newSubmit(a))
		a.tally.TriedURL = f.path("sweeps", s.Name)
		return f.send(c, a, nil, key)
	}
	return page.SeeOther(c, f.path("sweeps", s.Name))
}
