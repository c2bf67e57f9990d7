package codeform

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"consort/coordinator/api/request"
	"consort/coordinator/state"
	"consort/shared/config"
	"consort/shared/definition"
	"consort/shared/setting"
)

// readSettings reads the fields of all settings. It leaves out those that are the code's default.
func (f *codeForm) readSettings(a *answers, form *request.Form) {
	for _, s := range setting.All {
		texts := form.TakeAll(s.Field)
		text := last(texts)
		if s.Many() {
			text = strings.Join(texts, " ")
		}
		a.typed[s.Field] = strings.TrimSpace(text)
		if err := s.SetTyped(&a.settings, a.typed[s.Field]); err != nil {
			a.problems = append(a.problems, definition.Problem{Name: s.Field, Why: err.Error()})
		}
	}

	if f.code.RaisesMemory(a.settings.MoreMemory) == f.code.RaisesMemory(nil) {
		a.settings.MoreMemory = nil
	}
	if a.settings.RunLimit == nil {
		return
	}
	limit, allowed := config.Duration(time.Duration(*a.settings.RunLimit)*time.Second), f.durations(a)
	a.typed[setting.RunLimitField] = limit.String()
	if limit > allowed.Max {
		why := "must be from 1s to " + allowed.Max.String() + f.whoseLimit(allowed)
		a.problems = append(a.problems, definition.Problem{Name: setting.RunLimitField, Why: why})
	}
	if limit > allowed.Max || limit == allowed.Default {
		a.settings.RunLimit = nil
	}
}

// durations returns the default and the longest run limit for the user of the form.
func (f *codeForm) durations(a *answers) definition.DurationRange {
	return f.Jobs.Durations(f.user.Owner(), f.code, a.settings.Sites)
}

// whoseLimit completes a text about the longest run limit, if that is not the one of the code.
func (f *codeForm) whoseLimit(allowed definition.DurationRange) string {
	switch {
	case allowed.Max == f.code.Duration.Max:
		return ""
	case f.user.Owner() == "":
		return " without a login"
	}
	return " for your account"
}

// notice is the box with which the user asks for a notice when the job is done.
type notice struct {
	Value, Title string
	Chosen       bool
}

// noticeBox returns the box for a notice, or nil if the user cannot get one. It offers a mail, unless the address of
// the form or the earlier job asks for a webhook.
func (f *codeForm) noticeBox(chosen *string) *notice {
	box := &notice{Value: state.NotifyMail, Title: "Mail me when it is done"}
	if chosen != nil && *chosen == state.NotifyWebhook && f.canGet(state.NotifyWebhook) {
		box = &notice{Value: state.NotifyWebhook, Title: "Call my webhook when it is done"}
	}
	if !f.canGet(box.Value) {
		return nil
	}
	box.Chosen = chosen != nil && *chosen == box.Value
	return box
}

// canGet reports whether the user can get a kind of notice.
func (f *codeForm) canGet(notify string) bool { return f.Jobs.NotifyProblem(f.user, notify) == "" }

// addSettings adds the fields of settings and resources to a page.
func (f *codeForm) addSettings(p *formPage, a *answers, errors map[string]string) {
	text := func(name, title, about, value, fallback string) field {
		return field{
			ID: fieldID(name), Name: name, Title: title, About: about, Kind: "text", Value: value, Fallback: fallback,
			Error: errors[strings.ToLower(name)],
		}
	}
	add := func(shown field) {
		p.SettingsOpen = p.SettingsOpen || shown.Value != "" && shown.Value != shown.Fallback
		p.Settings = append(p.Settings, shown)
	}

	for _, s := range setting.All {
		shown := text(s.Field, s.Title, s.About, a.typed[s.Field], s.Fallback)
		switch s.Field {
		case setting.LabelField:
			p.Label = shown
		case setting.NotifyField:
			p.Notice = f.noticeBox(a.settings.Notify)
		case setting.RunLimitField: // and the resources, which belong next to it
			durations := f.durations(a)
			usual := durations.Default.String()
			add(text(s.Field, s.Title, s.About+" At most "+durations.Max.Text()+f.whoseLimit(durations), cmp.Or(shown.Value, usual), usual))
			for _, kind := range f.resourceKinds() {
				usual, _, _ := kind.Limits(f.code.Limits)
				allowed := kind.Allowed(f.code.Limits)
				add(text(kind.Field(), kind.Title, allowed, cmp.Or(last(a.values[kind.Field()]), usual), usual))
			}
		case setting.MoreMemoryField:
			if memory := f.code.Limits.Memory; memory.Min < memory.Max {
				shown.Kind, shown.Unchecked = "check", "false"
				shown.Choices = []choice{{Value: "true", Chosen: f.code.RaisesMemory(a.settings.MoreMemory)}}
				p.SettingsOpen = p.SettingsOpen || a.settings.MoreMemory != nil
				p.Settings = append(p.Settings, shown)
			}
		default:
			add(shown)
		}
	}
}

// resourceKinds returns the resources that users of the code can change.
func (f *codeForm) resourceKinds() []definition.ResourceKind {
	isFixed := func(k definition.ResourceKind) bool { return k.IsFixed(f.code.Limits) }
	return slices.DeleteFunc(slices.Clone(definition.ResourceKinds), isFixed)
}
