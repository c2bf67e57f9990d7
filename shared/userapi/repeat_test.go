package userapi

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"consort/shared/definition"
)

// TestRepeatWithoutFiles: an archived job has lost its files, but a result that it read may still exist.
func TestRepeatWithoutFiles(t *testing.T) {
	d := &definition.Definition{Inputs: []definition.Input{{Name: "a"}}}
	job := &Job{ID: "j2", Phase: "ARCHIVED", Inputs: []Input{
		{Name: "a", Source: "job", FromJob: "j1", FromResult: "table"}, {Name: "a", Source: "url"},
	}}
	want := Repetition{Fields: []Field{{"a", "consort:j1/table"}, {"a", "consort:j2/a/2"}}}
	if diff := cmp.Diff(want, Repeat{Job: job, Old: d, New: d}.Request()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

func TestRepeatNamesWhatItDrops(t *testing.T) {
	old := &definition.Definition{Inputs: []definition.Input{{Name: "a"}}}
	old.Limits.Cores = definition.Range[int]{Default: 1, Min: 1, Max: 8}
	job := &Job{
		Parameters: []Parameter{{Name: "p", Values: []string{"1"}}}, Inputs: []Input{{Name: "a"}, {Name: "a"}},
		Resources: Resources{Cores: 4},
	}
	want := Repetition{Dropped: []string{"p", "a", "resource_cores"}}
	if diff := cmp.Diff(want, Repeat{Job: job, Old: old, New: new(definition.Definition)}.Request()); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}

// TestSettingsInOwnFields: programs can set some settings in fields of their own, of a submission and of a trial.
func TestSettingsInOwnFields(t *testing.T) {
	s := &Submission{
		Label: "night", Duration: time.Minute, Notify: "mail", Priority: 3, Sites: []string{"a"}, AvoidSites: []string{"b"},
	}
	fields := []Field{
		{"RUNID", "night"}, {"EXECUTIONDURATION", "60"}, {"NOTIFY", "mail"}, {"PRIORITY", "3"}, {"RUNSITE", "a"},
		{"AVOIDSITE", "b"},
	}
	trial := Trial{
		Parameters: map[string][]string{}, RunID: "night", Seconds: new(int64(60)), Notify: "mail", Priority: 3,
		Sites: []string{"a"}, AvoidSites: []string{"b"},
	}
	_, ofTrial, err := trial.Split()
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(fields, settingFields(s.allSettings())) + cmp.Diff(fields, settingFields(ofTrial)); diff != "" {
		t.Errorf("-want +got:\n%s", diff)
	}
}
