package userapi

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"consort/shared/definition"
	"consort/shared/setting"
	"consort/shared/uws"
)

// Repeat asks for the request that repeats a job.
type Repeat struct {
	Job      *Job
	Old, New *definition.Definition // of that job, and of the new one
	// Given are the fields that the user sets or unsets, in upper or lower case: parameters, inputs, resources and
	// settings. They are not repeated.
	Given   []string
	Foreign bool // the job belongs to somebody else
}

// Repetition is the request that repeats a job. It needs no uploads.
type Repetition struct {
	Fields  []Field  // of UWS: parameters, references to inputs, resources and settings
	Secrets []string // secret parameters that the job had; their values cannot be repeated
	Dropped []string // parameters, inputs and resources that the new definition does not have, or does not let users set
	Sources string   // of a script whose version stays the same
}

// Request returns the request that repeats the job. What was a default stays a default, also if the new definition has
// another one.
func (r Repeat) Request() Repetition {
	var again Repetition
	r.addParameters(&again)
	r.addInputs(&again)
	r.addResources(&again)
	r.addSettings(&again)
	if r.New.Name == r.Old.Name && r.New.Version == r.Old.Version {
		again.Sources = r.Job.Sources
	}
	return again
}

func (r Repeat) isGiven(field string) bool {
	return slices.ContainsFunc(r.Given, func(name string) bool { return strings.EqualFold(name, field) })
}

func (again *Repetition) add(name string, values ...string) {
	for _, v := range values {
		again.Fields = append(again.Fields, Field{name, v})
	}
}

func (r Repeat) addParameters(again *Repetition) {
	for _, p := range r.Job.Parameters {
		switch {
		case p.Default || r.isGiven(p.Name):
		case r.New.ParameterOfValue(p.Name) == nil:
			again.Dropped = append(again.Dropped, p.Name)
		case p.Secret:
			again.Secrets = append(again.Secrets, p.Name)
		default:
			again.add(p.Name, p.Values...)
		}
	}
}

func (r Repeat) addInputs(again *Repetition) {
	seen, files := map[string]bool{}, r.InputFiles()
	for _, in := range r.Job.GoneInputs { // the server refuses these, so that no job runs without some of its files
		if !seen[in.Name] && !r.isGiven(in.Name) && r.New.Input(in.Name) != nil {
			again.add(in.Name, r.Old.InputReference(r.Job.ID, in.Name))
			seen[in.Name] = true
		}
	}
	for i, in := range r.Job.Inputs {
		isFirst := !seen[in.Name]
		seen[in.Name] = true
		switch {
		case r.isGiven(in.Name):
		case r.New.Input(in.Name) == nil:
			if isFirst {
				again.Dropped = append(again.Dropped, in.Name)
			}
		case uws.Phase(r.Job.Phase) == uws.Archived:
			again.add(in.Name, files[i])
		case isFirst:
			again.add(in.Name, r.Old.InputReference(r.Job.ID, in.Name)) // means all its files
		}
	}
}

// InputFiles returns a reference to each of Job.Inputs, for a user who chooses among them.
func (r Repeat) InputFiles() (references []string) {
	total, count := map[string]int{}, map[string]int{}
	for _, in := range r.Job.Inputs {
		total[in.Name]++
	}
	for _, in := range r.Job.Inputs {
		count[in.Name]++
		reference := r.Old.InputReference(r.Job.ID, in.Name)
		if uws.Phase(r.Job.Phase) == uws.Archived && in.FromJob != "" { // the job that made the file may still have it
			reference = definition.ResultScheme + in.FromJob + "/" + in.FromResult
		} else if uws.Phase(r.Job.Phase) == uws.Archived && in.FromSweep != "" {
			reference = in.FromSweep
		} else if total[in.Name] > 1 {
			reference += "/" + strconv.Itoa(count[in.Name])
		}
		references = append(references, reference)
	}
	return references
}

func (r Repeat) addResources(again *Repetition) {
	had := r.Job.Resources.Amounts()
	usual, _ := r.Old.Resources(nil)
	usual.Tasks = max(r.Old.Limits.Tasks.Default, had.Nodes) // each node gets a task
	for _, kind := range definition.ResourceKinds {
		text := kind.Text(had)
		fixedAt, _, _ := kind.Limits(r.New.Limits)
		switch {
		case text == kind.Text(usual) || r.isGiven(kind.Field()):
		case !kind.IsFixed(r.New.Limits):
			again.add(kind.Field(), text)
		case text != fixedAt:
			again.Dropped = append(again.Dropped, kind.Field())
		}
	}
}

func (r Repeat) addSettings(again *Repetition) {
	had := r.Job.Settings()
	if cmp.Or(r.Job.AskedRunLimitSeconds, r.Job.RunLimitSeconds) == int64(r.Old.Duration.Default.Std().Seconds()) {
		had.RunLimit = nil
	}
	for _, s := range setting.All {
		replaces := func(other setting.Setting) bool {
			return r.isGiven(other.Field) && (other.Field == s.Field || s.Group != "" && other.Group == s.Group)
		}
		if s.Once || s.Personal && r.Foreign || slices.ContainsFunc(setting.All, replaces) {
			continue
		}
		again.add(s.Field, s.Texts(&had)...)
	}
}
