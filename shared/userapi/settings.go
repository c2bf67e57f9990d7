package userapi

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"consort/shared/setting"
	"consort/shared/uws"
)

// Submission and Trial have fields of their own for some settings. This file converts them. A new setting needs
// no change here.

// allSettings returns Settings, completed from the other fields of the submission.
func (s *Submission) allSettings() setting.Values {
	v := s.Settings
	v.Label = cmp.Or(v.Label, unlessZero(s.Label))
	v.RunLimit = cmp.Or(v.RunLimit, unlessZero(int64(uws.Seconds(s.Duration))))
	v.Notify = cmp.Or(v.Notify, unlessZero(s.Notify))
	v.Priority = cmp.Or(v.Priority, unlessZero(s.Priority))
	if v.Sites == nil {
		v.Sites = s.Sites
	}
	if v.AvoidSites == nil {
		v.AvoidSites = s.AvoidSites
	}
	return v
}

// settingFields returns settings as fields of UWS.
func settingFields(v setting.Values) []Field {
	var fields []Field
	for _, s := range setting.All {
		for _, text := range s.Texts(&v) {
			fields = append(fields, Field{s.Field, text})
		}
	}
	return fields
}

// newTrial returns the trial of a submission.
func newTrial(s *Submission) Trial {
	t := Trial{Parameters: map[string][]string{}}
	for _, f := range slices.Concat(s.Fields, settingFields(s.allSettings())) {
		t.Parameters[f.Name] = append(t.Parameters[f.Name], f.Value)
	}
	for _, u := range s.Uploads {
		t.Uploads = append(t.Uploads, TrialUpload{u.Input, u.FileName, u.Size})
	}
	return t
}

// Split returns the settings of a trial, and its parameters without them. It reads settings as UWS does.
func (t *Trial) Split() (parameters map[string][]string, settings setting.Values, err error) {
	own := setting.Values{
		Label: unlessZero(t.RunID), RunLimit: t.Seconds, Notify: unlessZero(t.Notify), Priority: unlessZero(t.Priority),
		Sites: t.Sites, AvoidSites: t.AvoidSites,
	}
	parameters = maps.Clone(t.Parameters)
	settings, err = setting.Take(func(field string) []string {
		texts := slices.Clone(setting.Find(field).Texts(&own))
		for name, values := range parameters {
			if strings.EqualFold(name, field) {
				texts = append(texts, values...)
				delete(parameters, name)
			}
		}
		return texts
	})
	return parameters, settings, err
}

func unlessZero[T comparable](v T) *T {
	var zero T
	if v == zero {
		return nil
	}
	return &v
}

// AddFields adds fields of UWS to a submission. Those of settings go into Settings.
func (s *Submission) AddFields(fields []Field) error {
	texts := map[string][]string{}
	for _, f := range fields {
		if setting.Find(f.Name) == nil {
			s.Fields = append(s.Fields, f)
		} else {
			texts[f.Name] = append(texts[f.Name], f.Value)
		}
	}
	for _, row := range setting.All {
		if err := row.Set(&s.Settings, texts[row.Field]); err != nil {
			return err
		}
	}
	return nil
}
