package provenance

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"

	"consort/coordinator/auth"
	"consort/coordinator/projectfiles"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/packages"
)

// Diff is a comparison of two jobs.
type Diff struct {
	A, B  string // ids of the jobs
	Same  bool   // no compared line differs
	Lines []Line
}

// The sections of a Diff.
const (
	SectionDefinition = "definition" // name, version, digest
	SectionParameter  = "parameter"
	SectionVariable   = "variable" // of a script
	SectionInput      = "input"    // by SHA-256
	SectionUnread     = "unread"   // files of a script's project that differ, and that neither job has read
	SectionResource   = "resource" // what the job asked for
	SectionOutput     = "output"   // by SHA-256
	SectionPackage    = "package"
	SectionRun        = "run" // phase, exit code, site, image, software
)

var sections = []string{
	SectionDefinition, SectionParameter, SectionVariable, SectionInput, SectionUnread, SectionResource, SectionOutput,
	SectionPackage, SectionRun,
}

// Line compares one property of two jobs. The side of a job without that property is empty.
type Line struct {
	Section, Name string
	A, B          []string
	Same          bool
	// Hidden: the caller may not know a value, or it is unknown. So the values are not compared, and Same is false.
	Hidden bool
}

// Diff compares two jobs that p may read.
func (s *Service) Diff(ctx context.Context, p auth.Principal, a, b string) (*Diff, error) {
	var sides [2]*diffSide
	memory := newSearchMemory(ctx)
	defer memory.release()
	err := s.search(ctx, memory, func(v *state.View) error {
		for i, id := range []string{a, b} {
			t, err := s.findJob(v, p, "job", id)
			if err != nil {
				return err
			}
			if err := memory.addGathered(v, t.name); err != nil {
				return err
			}
			stored, err := s.readStoredJob(v, p, t.name)
			if err != nil {
				return err
			}
			if err := memory.addProject(v, stored.job.Job); err != nil {
				return err
			}
			if sides[i], err = s.newDiffSide(v, stored); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return compareSides(sides[0], sides[1]), nil
}

func compareSides(a, b *diffSide) *Diff {
	a.addProjectLines(b)
	b.addProjectLines(a)
	addVariables(a, b)

	d := &Diff{A: a.job, B: b.job, Same: true}
	for _, section := range sections {
		valuesA, valuesB := a.values[section], b.values[section]
		names := slices.Concat(slices.Collect(maps.Keys(valuesA)), slices.Collect(maps.Keys(valuesB)))
		slices.Sort(names)

		for _, name := range slices.Compact(names) {
			line := Line{Section: section, Name: name, A: valuesA[name], B: valuesB[name]}
			line.Hidden = len(line.A) == len(line.B) && (a.hidden[property{section, name}] || b.hidden[property{section, name}])
			line.Same = !line.Hidden && slices.Equal(line.A, line.B)
			d.Lines = append(d.Lines, line)
			d.Same = d.Same && (line.Same || line.Hidden)
		}
	}
	return d
}

// diffSide has the compared properties of one job, by section and name.
type diffSide struct {
	job    string
	values map[string]map[string][]string
	hidden map[property]bool             // a value is replaced by a text
	files  map[string]*projectfiles.File // that a script has received, by the name of their line

	variables map[string]string // nil: the job is no script's, or the caller may not know them
}

type property struct{ section, name string }

func (s *diffSide) add(section, name string, values ...string) {
	if s.values[section] == nil {
		s.values[section] = map[string][]string{}
	}
	s.values[section][name] = append(s.values[section][name], values...)
}

// hide adds a text in place of a value that cannot be compared.
func (s *diffSide) hide(section, name, text string) {
	s.add(section, name, text)
	s.hidden[property{section, name}] = true
}

// Texts in place of a value.
const (
	secretValue  = "(secret)"
	hiddenValue  = "(hidden)"
	unknownValue = "(unknown)"
)

func (s *Service) newDiffSide(v *state.View, stored *storedJob) (*diffSide, error) {
	j := stored.job
	side := &diffSide{job: j.Id, values: map[string]map[string][]string{}, hidden: map[property]bool{}}

	side.add(SectionDefinition, "name", j.Job.Definition)
	side.add(SectionDefinition, "version", j.DefinitionVersion)
	side.add(SectionDefinition, "digest", j.Digest)

	for value := range j.Values.All() {
		if value.Secret {
			side.hide(SectionParameter, value.Name, secretValue)
		} else {
			side.add(SectionParameter, value.Name, value.Values...)
		}
	}
	for _, name := range j.GivenSecrets() {
		side.hide(SectionParameter, name, secretValue)
	}

	inputs, err := s.readableInputs(v, stored.caller, j.Job)
	if err != nil {
		return nil, err
	}
	for _, in := range inputs {
		switch {
		case in.isMember: // the SHA-256 of its folder covers it
		case in.hidden:
			side.hide(SectionInput, in.role, hiddenValue)
		case in.info.Unhashed:
			side.hide(SectionInput, in.role, in.info.URL+" (not hashed)")
		case in.info.SHA256 == "": // of a URL that no site has fetched
			side.hide(SectionInput, in.role, unknownValue)
		default:
			side.add(SectionInput, in.role, in.info.SHA256)
		}
	}
	asked := j.Asked().Resources.Amounts()
	for _, kind := range definition.ResourceKinds {
		side.add(SectionResource, kind.Key, kind.Text(asked))
	}
	if j.Results != nil {
		for _, o := range j.Results.Outputs {
			side.add(SectionOutput, o.Id, o.Sha256)
		}
	}

	if lock := j.Definition.Lock; lock != nil {
		used := &lock.Environments[0]
		for _, a := range stored.attempts {
			used = cmp.Or(EnvironmentOf(lock, a), used)
		}
		for _, p := range used.Packages {
			side.add(SectionPackage, p.Name, p.Label())
		}
	}
	side.addScript(j.Definition)
	side.variables = s.cfg.Jobs.Variables(stored.caller, j)
	side.addRun(stored)
	return side, s.addProjectToSide(v, side, stored)
}

// addRun adds the phase of the job, and what its last attempt reported.
func (s *diffSide) addRun(stored *storedJob) {
	s.add(SectionRun, "phase", stored.job.Phase)
	if len(stored.attempts) == 0 {
		return
	}
	last := stored.attempts[len(stored.attempts)-1]
	s.add(SectionRun, "site", last.Site)

	facts := last.GetFacts()
	if facts != nil && facts.ExitCode != nil {
		s.add(SectionRun, "exit code", strconv.Itoa(int(*facts.ExitCode)))
	}
	if facts.GetImage() != "" {
		s.add(SectionRun, "image", facts.GetImage())
	}
	for _, software := range facts.GetSoftware() {
		if software.Name != packages.AsSoftware {
			s.add(SectionRun, "software "+software.Name, software.Version)
		}
	}
}
