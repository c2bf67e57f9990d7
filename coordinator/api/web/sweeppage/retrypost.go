package sweeppage

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"consort/coordinator/api/httperror"
	"consort/coordinator/api/page"
	"consort/coordinator/api/request"
	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/sweeps"
	"consort/shared/definition"
	"consort/shared/setting"
	"consort/shared/userapi"
)

// retryForm reads the form of the retry's page, or one of the short forms on the sweep's page.
type retryForm struct {
	*retrying
	form     *request.Form
	edit     *page.Edit
	version  *sweeps.RetryVersion
	ask      userapi.RetrySweep
	known    []string // the names of the fields that were read
	problems []definition.Problem
}

// retry gives new jobs to failed rows, with the values that the user has changed.
func (v *sweepView) retry(ctx context.Context, form *request.Form) error {
	if err := v.Guard.Allow(v.user, auth.ChangeJob, auth.Sweep(v.Record)); err != nil {
		return err
	}
	offer, err := v.retryOffer()
	if err != nil {
		return err
	}
	if offer.whyNot != "" {
		return page.Conflict(offer.whyNot)
	}
	where := form.Values[whereField]
	r, err := v.newRetrying(offer, where)
	if err != nil {
		return err
	}

	f := &retryForm{retrying: r, form: form, edit: page.NewEdit(form), ask: userapi.RetrySweep{
		Where: where, Values: userapi.Fields{}, Settings: userapi.Fields{},
		AllowRetracted: form.Values[retractedField] != nil, ChangesWaiting: new(form.Values[waitingField] != nil),
	}}
	if err := f.read(); err != nil {
		return err
	}
	change, err := v.Sweeps.Retry(ctx, v.user, v.Record.Id, f.ask)
	if err != nil {
		return f.explain(err)
	}
	if change.Again == 0 && f.changesValues() {
		return page.Conflict("no row got the new values, because sites have already received the waiting rows; pause " +
			"the sweep first")
	}
	return nil
}

func (f *retryForm) changesValues() bool { return len(f.ask.Values)+len(f.ask.Settings) > 0 }

func (f *retryForm) read() error {
	if len(f.failed) == 0 && f.ask.Where != nil {
		return page.Conflict(noFailedRows)
	}
	f.ask.Version, _ = f.changed(retryField{Name: versionField, Value: f.Definition.Version})
	version := cmp.Or(f.ask.Version, f.Definition.Version)
	if f.version = f.find(version); f.version == nil {
		return page.AtField(versionField, page.Conflict(fmt.Sprintf("version %.40s cannot run these rows; choose another", version)))
	}

	f.readValues()
	f.readDropped()
	f.readSettings()
	limits := f.limitFields()
	f.ask.Parallel, f.ask.MaxFailures = f.readLimit(limits[0]), f.readLimit(limits[1])
	f.refuseOthers()
	if err := f.edit.Err(); err != nil {
		return err
	}
	if f.problems != nil {
		return &jobs.InvalidError{Problems: f.problems}
	}

	switch isOnlyWaiting := len(f.failed) == 0 && f.ask.Version == ""; {
	case isOnlyWaiting && f.changesValues() && !*f.ask.ChangesWaiting:
		return page.AtField(waitingField, page.Conflict("no row has failed, so the changes can only apply to waiting rows"))
	case isOnlyWaiting && !f.changesValues() && f.ask.SweepLimits == (userapi.SweepLimits{}):
		return page.Conflict("no row has failed, and no value is changed")
	}
	return nil
}

// changed returns the text of a field if the user has changed it. The short forms lack most fields.
func (f *retryForm) changed(field retryField) (text string, isChanged bool) {
	f.known = append(f.known, field.Name)
	if f.form.Values[field.Name] == nil {
		return "", false
	}
	if text, isChanged = f.edit.Text(field.Name, field.Value); !isChanged {
		return "", false
	}
	return text, true
}

func (f *retryForm) refuse(field, why string) {
	f.problems = append(f.problems, definition.Problem{Name: field, Why: why})
}

func (f *retryForm) readValues() {
	for _, field := range f.parameterFields() {
		text, isChanged := f.changed(field)
		switch p := f.version.Parameter(field.Name); {
		case !isChanged:
		case p == nil && text != "":
			f.refuse(field.Name, "version "+f.version.Version+" does not have this parameter")
		case p != nil && p.Multiplicity.Many():
			f.ask.Values[field.Name] = strings.FieldsFunc(text, func(r rune) bool { return r == '\n' })
		default:
			f.ask.Values[field.Name] = []string{text}
		}
	}
	for _, field := range f.resourceFields(f.version) {
		if text, isChanged := f.changed(field); isChanged {
			f.ask.Values[field.Name] = []string{text}
		}
	}
}

func (f *retryForm) readDropped() {
	for _, d := range f.dropped(f.version) {
		isTicked := f.form.Values[d.Field] != nil
		switch {
		case isTicked && d.Chosen:
			f.ask.Values[strings.TrimPrefix(d.Field, withoutPrefix)] = []string{""}
		case isTicked:
			f.refuse(d.Field, "version "+f.version.Version+" has this value, so it cannot be left out")
		}
	}
}

func (f *retryForm) readSettings() {
	for _, field := range f.settingFields(f.version) {
		text, isChanged := f.changed(field)
		if !isChanged {
			continue
		}
		if field.Name == setting.RunLimitField {
			text = cmp.Or(text, f.durations(f.version.Definition).Default.String())
		}
		s, typed, most := setting.Find(field.Name), new(setting.Values), f.durations(f.version.Definition).Max
		if err := s.SetTyped(typed, text); err != nil {
			f.refuse(field.Name, page.ForBrowser(err.Error()))
		} else if typed.RunLimit != nil && *typed.RunLimit > int64(most.Std().Seconds()) {
			f.refuse(field.Name, "must be at most "+most.Text())
		}
		f.ask.Settings[field.Name] = s.Texts(typed)
	}

	if avoided := f.form.Values[avoidField]; avoided != nil {
		for _, row := range f.failed {
			avoided = append(avoided, f.RowSetting(row, setting.AvoidSiteField)...)
		}
		f.ask.Settings[setting.AvoidSiteField] = slices.Compact(slices.Sorted(slices.Values(avoided)))
	}
}

// readLimit returns nil for a limit that stays.
func (f *retryForm) readLimit(field retryField) *int {
	text, isChanged := f.changed(field)
	if !isChanged {
		return nil
	}
	n, err := page.ParseLimit(text)
	if err != nil {
		f.refuse(field.Name, err.Error())
	}
	return &n
}

// refuseOthers refuses values for which a new page would have no field.
func (f *retryForm) refuseOthers() {
	for _, name := range slices.Sorted(maps.Keys(f.form.Values)) {
		if strings.Contains(name, ".") || slices.Contains(f.known, name) {
			continue
		}
		if _, isChanged := page.NewEdit(f.form).Text(name, ""); isChanged {
			f.refuse("", fmt.Sprintf("this retry cannot change %.64q", name))
		}
	}
}

// explain puts the problems of a retry at their fields, in the words of the page.
func (f *retryForm) explain(err error) error {
	invalid, isInvalid := errors.AsType[*jobs.InvalidError](err)
	if !isInvalid && errors.Is(err, command.ErrInvalid) {
		return httperror.BadRequest(page.ForBrowser(httperror.Problems(err)[0].Why))
	}
	if !isInvalid {
		return err
	}
	for _, p := range invalid.Shown() {
		row, column, isInRow := strings.Cut(p.Name, ", column ")
		why := page.ForBrowser(p.Why)
		switch {
		case p.Retracted && f.form.Values[parallelField] == nil: // a short form
			f.refuse("", p.Name+": "+why+" on the page that “Retry…” opens")
		case p.Retracted:
			f.refuse(retractedField, p.Name+": "+why)
		case slices.Contains(f.version.Dropped, p.Name):
			f.refuse(withoutPrefix+p.Name, "version "+f.version.Version+" does not have "+
				page.FieldLabel(f.Definition, p.Name)+", so the retry must leave it out")
		case isInRow && f.form.Values[column] != nil:
			f.refuse(column, row+": "+why)
		case f.form.Values[p.Name] != nil:
			f.refuse(p.Name, why)
		default:
			f.refuse("", page.FieldLabel(f.version.Definition, p.Name)+": "+why)
		}
	}
	return &jobs.InvalidError{Problems: f.problems}
}
