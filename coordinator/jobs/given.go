package jobs

import (
	"cmp"
	"errors"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/prov"
	"consort/shared/script"
	"consort/shared/study"
	"consort/shared/usertext"
)

// Given is what distinguishes a job from others of its code in a list.
type Given struct {
	// Parameters are those that its user gave, without secrets and values that are too large for the state.
	Parameters []*command.Parameter
	// Files are the names of the files of its main input. A file that is not fetched yet has its URL.
	Files []string
}

// Fill puts the parameters into the command of a script.
func (g Given) Fill(commandLine string) string {
	values := map[string]string{}
	for _, p := range g.Parameters {
		values[p.Name] = usertext.Shorten(strings.Join(p.Values, " "), maxListedValue)
	}
	return usertext.Shorten(script.FillCommand(commandLine, values), maxListedCommand)
}

// The lengths in a list, in characters.
const maxListedValue, maxListedCommand = 200, 4000

// Given returns what users gave for the jobs of a list, by job id. The caller has checked that p may read them.
func (s *Service) Given(p auth.Principal, list []*state.Job) (map[string]Given, error) {
	specs := make(map[string]*state.Spec, len(list))
	err := s.cfg.State.View(func(v *state.View) (err error) {
		for _, j := range list {
			if specs[j.Id], err = v.Spec(j.Id); err != nil && !errors.Is(err, state.ErrNotFound) { // deleted meanwhile
				return err
			}
		}
		return nil
	})

	given := make(map[string]Given, len(list))
	for _, j := range list {
		g := Given{Files: s.mainFiles(p, j, specs[j.Id].GetInputs())}
		for _, parameter := range specs[j.Id].GetParameters() {
			if !parameter.Secret {
				g.Parameters = append(g.Parameters, parameter)
			}
		}
		if ids.IsScript(j.Definition) && !s.readsKeys(p, auth.Job(j)) {
			removeKeys(g.Parameters, study.KeyColumnsOfJob(s.script(j.Definition, j.DefinitionVersion), g.Parameters))
		}
		given[j.Id] = g
	}
	return given, err
}

// mainFiles returns the names of the files of the first input with the usage Main that has some. Readers of a shared
// job may not know the results of other jobs, so they do not get their names.
func (s *Service) mainFiles(p auth.Principal, j *state.Job, inputs []*command.Input) (names []string) {
	if len(inputs) == 0 {
		return nil
	}
	code, err := s.cfg.Definitions.OfJob(j.Definition, j.DefinitionVersion)
	if err != nil {
		return nil // the page of the job reports it
	}
	knowsAll := s.cfg.Guard.Allow(p, auth.ReadSources, auth.Job(j)) == nil
	for _, declared := range code.Inputs {
		for _, in := range inputs {
			isKnown := knowsAll || in.Source != command.Input_JOB
			name := cmp.Or(in.FileName, in.FromResult, prov.PublicURL(in.Url))
			if namesKey(in) {
				name = study.WithoutKeys(name)
			}
			if declared.Usage == "Main" && in.Name == declared.Name && isKnown && name != "" {
				names = append(names, name)
			}
		}
		if names != nil {
			break
		}
	}
	return names
}
