package jobs

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/siteapi"
)

// This file decides which files of a public job its readers get. The others are withheld like the private files of a
// shared job, so no route lists or opens them. Only the provenance still describes them; see Job.Described.

var (
	errLogNotPublic   = fmt.Errorf("%w, because its owner has not made it public", ErrPrivateLog)
	errInputNotPublic = fmt.Errorf("%w: the owner of this input has not made it public", command.ErrNotFound)
)

const (
	notPublicMessage = "the details can quote a log, so they are not public"
	notPublicNote    = "some outputs are not public; the provenance has their names and hashes"
)

// opening has the files of a job that are public. The nil opening withholds nothing.
type opening struct {
	allResults bool
	names      []string // NAME or NAME/PATH; that of an input has definition.InputPrefix
}

// openingFor returns nil unless p, who may read a job, may do so only because it is public.
func (s *Service) openingFor(p auth.Principal, j *state.Job) *opening {
	if !s.cfg.Guard.IsOnlyPublic(p, j) {
		return nil
	}

	o := new(opening)
	for _, r := range s.cfg.Guard.PublicResults(p, j) {
		o.allResults = o.allResults || r.Job == j.Id
		o.names = append(o.names, r.FilesOf(j.Id)...)
	}
	return o
}

// Covers reports whether a name is that of a file, or of a collection, directory or input that has the file.
func Covers(name, file string) bool { return strings.HasPrefix(file+"/", name+"/") }

func (o *opening) has(file string) bool {
	return o == nil || slices.ContainsFunc(o.names, func(name string) bool { return Covers(name, file) })
}

func (o *opening) hasOutput(f *command.File) bool {
	return o == nil || o.allResults || o.has(f.Output+"/"+f.Path)
}

// hasLog reports whether a log of an attempt is public. What the code has written about its own steps is provenance.
func (o *opening) hasLog(j *state.Job, a *state.Attempt, name string) bool {
	isNewest := a.GetEpoch() == j.Epoch || j.RanElsewhere()
	return o == nil || name == siteapi.LogProvenance || isNewest && o.has(name)
}

// InputName returns the name by which an owner makes one uploaded file public.
func InputName(in *command.Input) string {
	return strings.TrimSuffix(definition.InputPrefix+in.Name+"/"+in.FileName, "/")
}

// IsOnlyPublic reports whether the job's reader gets only its public files.
func (j *Job) IsOnlyPublic() bool { return j.opening != nil }

// MayOpen reports whether the job's reader may have the content of one of Spec.Inputs, or pass it to another job.
func (j *Job) MayOpen(in *command.Input) bool { return !slices.Contains(j.closedInputs, in) }

// closeInputs finds the inputs of a reader's own copy of a job that p may know, but not open.
func (s *Service) closeInputs(v *state.View, p auth.Principal, j *Job) error {
	for _, in := range j.Spec.Inputs {
		if isHidden(in) {
			continue
		}
		mayOpen, err := s.mayOpenInput(v, p, j, in)
		if err != nil {
			return err
		}
		if !mayOpen {
			j.closedInputs = append(j.closedInputs, in)
		}
	}
	return nil
}

// mayOpenInput also applies to the readers of a shared job, whose inputs can come from jobs that are only public.
func (s *Service) mayOpenInput(v *state.View, p auth.Principal, j *Job, in *command.Input) (bool, error) {
	switch {
	case in.Source == command.Input_URL: // the server has no copy, and the site decides who gets the file
		return true, nil
	case in.FromJob != "":
		maker, err := v.Job(in.FromJob)
		if err != nil || s.cfg.Guard.Allow(p, auth.FindJob, auth.Job(maker)) != nil {
			return false, ignoreNotFound(err)
		}
		withheld, err := s.withheldFrom(v, p, maker)
		return err == nil && !withheld.IsIn(in.FromResult), err
	case j.opening != nil:
		return in.Source == command.Input_UPLOAD && j.opening.has(InputName(in)), nil
	}
	return s.MayReadInput(v, p.WithoutPublic(), j.Job, in)
}

// withheldFrom returns the outputs whose content p, who may read the job, does not get.
func (s *Service) withheldFrom(v *state.View, p auth.Principal, j *state.Job) (*Private, error) {
	if j.ResultsEpoch == 0 || s.ReadsPrivate(p, auth.Job(j)) {
		return nil, nil
	}
	return s.privateOf(v, j, s.openingFor(p, j))
}

// description has the outputs that the provenance shows to the public.
type description struct {
	results *state.Results
	private *Private
}

// describe keeps them for Described. Returned values are the content of a file, so only the public ones stay.
func (s *Service) describe(v *state.View, j *Job, all *state.Results) error {
	private, err := s.privateOf(v, j.Job, nil)
	if err != nil {
		return err
	}

	results := proto.CloneOf(private.Shared(all))
	results.Values = j.Results.Values
	results.ValueNotes = j.Results.ValueNotes
	j.described = &description{results, private}
	return nil
}

// Described returns the job with the names and hashes of the outputs that are not public. It opens no file.
func (j *Job) Described() *Job {
	if j.described == nil {
		return j
	}

	described := *j
	described.Results = j.described.results
	described.Private = j.described.private
	described.opensNothing = true
	return &described
}
