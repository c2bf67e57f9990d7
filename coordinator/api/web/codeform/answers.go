package codeform

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"consort/coordinator/api/request"
	"consort/coordinator/jobs"
	"consort/shared/definition"
	"consort/shared/setting"
	"consort/shared/userapi"
)

// Besides the names of UWS, the form has fields with a dot, which no parameter can have:
//
//	NAME.lines           several values of a parameter, one on each line
//	NAME.boxes           says that the form had boxes for a parameter: browsers do not send empty ones
//	NAME.kept            the encrypted value of a secret parameter, which the page does not show
//	NAME.from            the chosen source of an input
//	NAME.url, NAME.ref   files of an input, one on each line
//	NAME.id              identifiers of files, one on each line
//	NAME.job             results chosen from a list
//	NAME.search          words by which that list is made; NAME.searched has those of the list in the form
//	NAME.sweep           a result of the rows of a sweep
//	NAME.text            the text box of an input
//	NAME.vary            is set if each file of an input for several files gets a job of its own
//	NAME.keep            files that the form has already: a reference, or an encrypted upload
//	NAME.file            the name of a file that the user has chosen but not sent yet
//	form.key, form.from  idempotency key, and the job that is run again
//	form.digest          of the version that the form has shown
//	form.do              the button, if it is not Run: search, count, try, enter for the Enter key, or one of edit.go
//	form.retracted       is set if the user allows retracted inputs
//	form.user            who opened the form; empty for anonymous

// answers are what a form contains, as the user entered it.
type answers struct {
	values   map[string][]string // of parameters and resources, by name; also unknown names
	kept     map[string][]string // of secret parameters, sent before
	inputs   map[string]*inputAnswer
	typed    map[string]string    // settings, by their field
	settings setting.Values       // those of them that can be read
	problems []definition.Problem // of what the form alone understands
	button   string               // form.do
	request  jobs.Request         // made from all of them

	varied      map[string]*varying // by the names of the parameters that can vary
	table       tableAnswer
	name, count string // of the sweep
	replace     bool
	tally       *tally // nil unless something varies
	options     sweepOptions
}

// read reads the fields of a form, which is empty afterwards.
func (f *codeForm) read(form *request.Form) *answers {
	a := &answers{
		values: map[string][]string{}, kept: map[string][]string{}, inputs: map[string]*inputAnswer{},
		typed: map[string]string{}, varied: map[string]*varying{},
		name:  cmp.Or(strings.TrimSpace(last(form.TakeAll(nameField))), f.suggestedName()),
		count: last(form.TakeAll("form.count")), replace: form.TakeAll("form.replace") != nil,
	}
	form.TakeAll("PHASE")
	a.button = last(form.TakeAll("form.do"))
	f.readSettings(a, form)
	a.options = readSweepOptions(form)
	f.readTable(a, form)
	for i := range f.code.Inputs {
		a.inputs[f.code.Inputs[i].Name] = f.readInput(a, &f.code.Inputs[i], form)
	}
	for i := range f.code.Parameters {
		f.readParameter(a, &f.code.Parameters[i], form)
	}
	for name, values := range form.Values {
		if !strings.Contains(name, ".") {
			a.values[strings.ToLower(name)] = values
		}
	}
	a.request = f.request(a)
	a.request.AllowsRetracted = form.TakeAll("form.retracted") != nil
	return a
}

// onlyShows reports whether the user wants the form of one job again: with other results to choose from, or because
// the button was that of a sweep.
func (a *answers) onlyShows() bool {
	for _, answer := range a.inputs {
		if answer.hasNewSearch && a.button != "" {
			return true
		}
	}
	return a.button != "" && a.button != "enter" || a.count != ""
}

func (f *codeForm) readParameter(a *answers, p *definition.Parameter, form *request.Form) {
	if canVary(p) {
		a.varied[p.Name] = readVarying(p, form)
	}
	values := form.TakeAll(p.Name)
	for _, text := range form.TakeAll(p.Name + ".lines") {
		values = append(values, lines(text)...)
	}
	if shown := form.TakeAll(p.Name + ".boxes"); shown != nil && values == nil && p.Default != nil {
		a.problems = append(a.problems, definition.Problem{Name: p.Name, Why: "needs at least one selected value"}) // not the default
	}
	for i, v := range values {
		values[i] = strings.ReplaceAll(v, "\r\n", "\n") // browsers send line breaks in this form
	}
	if p.Type == definition.Boolean && !p.Multiplicity.Many() && len(values) > 1 {
		values = values[len(values)-1:] // a hidden field says "false" for an empty box
	}
	if values != nil {
		a.values[p.Name] = values
	}

	token := last(form.TakeAll(p.Name + ".kept"))
	if !p.Secret || token == "" || slices.ContainsFunc(values, func(v string) bool { return v != "" }) {
		return
	}
	var kept []string
	if f.decrypt(p.Name, token, &kept) != nil {
		a.problems = append(a.problems, definition.Problem{Name: p.Name, Why: "was not kept; enter it again"})
		return
	}
	a.kept[p.Name] = kept
}

// lines returns the lines of a text without those that are empty.
func lines(text string) []string {
	var found []string
	for line := range strings.Lines(text) {
		if line = strings.TrimSpace(line); line != "" {
			found = append(found, line)
		}
	}
	return found
}

// request returns the request for the answers. It leaves out values that are the default, so that the job shows what
// its user chose.
func (f *codeForm) request(a *answers) jobs.Request {
	r := jobs.Request{Parameters: map[string][]string{}, Values: a.settings}
	effective, _ := f.code.Check(a.values, false)
	for name, values := range a.values {
		p := f.code.Parameter(name)
		switch {
		case p == nil:
			if values = nonEmpty(values); values == nil {
				continue
			}
		case p.Default == nil:
			if values = nonEmpty(values); values == nil { // browsers send empty fields too
				continue
			}
		default:
			if got, set := effective.Get(p.Name); set && slices.Equal(got, p.Default) {
				continue
			}
		}
		r.Parameters[name] = values
	}
	for name, values := range a.kept {
		r.Parameters[name] = values
	}
	for i := range f.code.Inputs {
		in := &f.code.Inputs[i]
		references, uploads := a.inputs[in.Name].chosen(in)
		if references != nil {
			r.Parameters[in.Name] = references
		}
		r.Uploads = append(r.Uploads, uploads...)
	}
	r.Parameters = f.Jobs.ResolveLinks(f.ctx, f.user, f.code, r.Parameters)
	return r
}

func nonEmpty(values []string) []string {
	var found []string
	for _, v := range values {
		if v != "" {
			found = append(found, v)
		}
	}
	return found
}

// repetition returns the request that repeats the earlier job, without the given fields.
func (f *codeForm) repetition(given []string) userapi.Repetition {
	j := f.earlier
	if !f.canGet(j.Notify) {
		given = append(given, setting.NotifyField) // the form has no box to remove it
	}
	return userapi.Repeat{
		Job: new(j.Asked()), Old: j.Definition, New: f.code, Given: given, Foreign: j.Owner != f.user.Owner(),
	}.Request()
}

// secretsToRepeat asks for the secrets of an earlier job or sweep.
func secretsToRepeat(names []string) (problems []definition.Problem) {
	for _, name := range names {
		problems = append(problems, definition.Problem{
			Name: name, Why: "was given last time, but a secret is not copied; enter it again",
		})
	}
	return problems
}

// addEarlierValues fills in the request that repeats the earlier job, unless the form has other values. The form lists
// the files of an input one by one, so that the user can leave some out.
func (f *codeForm) addEarlierValues(form *request.Form) (problems []definition.Problem) {
	if f.earlier == nil {
		return nil
	}
	inputs := map[string]bool{}
	again := f.repetition(slices.Collect(maps.Keys(form.Values)))
	problems = secretsToRepeat(again.Secrets)
	for _, field := range again.Fields {
		in := f.code.Input(field.Name)
		if in != nil && !in.IsText(in.ParseReference(field.Value)) && f.earlier.Definition.Input(field.Name) != nil {
			inputs[field.Name] = true
		} else {
			form.Add(field.Name, field.Value)
		}
	}
	for _, name := range f.earlier.IncompleteInputs() {
		if inputs[name] {
			const why = "the earlier job was imported without one of these files; choose the files again"
			problems = append(problems, definition.Problem{Name: name, Why: why})
		}
	}
	for _, file := range f.earlierFiles() {
		if inputs[file.input] {
			form.Add(file.input, file.reference)
			problems = append(problems, file.problems...)
		}
	}
	return problems
}
