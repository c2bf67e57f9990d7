package projectfiles

import (
	"errors"
	"iter"
	"slices"

	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/filelist"
	"consort/shared/script"
)

// This file leads from a file to the jobs that have read it, or may have read it.

// Use is a file with one such job.
type Use struct {
	*File
	User string // the job's id
}

// UsesOfContent yields the uses of the files with some SHA-256 by the jobs of some scripts. It goes on after an error.
func (s *Service) UsesOfContent(v *state.View, scripts, sums []string) iter.Seq2[Use, error] {
	isWanted := map[string]bool{}
	for _, sha := range sums {
		isWanted[sha] = true
	}
	wants := func(e filelist.Entry, access script.Access) bool {
		return access != script.NotRead && isWanted[e.SHA256]
	}

	return func(yield func(Use, error) bool) {
		versions, err := s.versionsWithContent(v, scripts, sums)
		if err != nil {
			yield(Use{}, err)
			return
		}
		for _, version := range versions {
			for use, err := range s.usesIn(v, version, wants) {
				if err == nil {
					use.File = new(use.detached())
				}
				if !yield(use, err) {
					return
				}
			}
		}
	}
}

func (s *Service) versionsWithContent(v *state.View, scripts, sums []string) (found []state.SourcesRef, _ error) {
	if len(scripts) == 0 {
		return nil, nil
	}
	hasInRow, err := v.VersionsWithInputFile(sums) // sketches lack the rows of jobs without sources
	if err != nil {
		return nil, err
	}

	for _, name := range scripts {
		for d, err := range v.ScriptVersions(name) {
			if err != nil {
				return nil, err
			}
			mayHave, err := s.mayHave(v, d, func(o *sketch) bool { return slices.ContainsFunc(sums, o.mayHaveContent) })
			if err != nil && !content.IsUnreadable(err) { // usesIn reports that
				return nil, err
			}
			if mayHave || hasInRow[d.Ref()] {
				found = append(found, state.SourcesRef{Name: d.Name, Version: d.Version})
			}
		}
	}
	return found, nil
}

// usesIn yields the uses by the jobs of a version, newest first. With a SHA-256, only jobs with these sources count.
func (s *Service) usesIn(v *state.View, version state.SourcesRef, wants Filter) iter.Seq2[Use, error] {
	return func(yield func(Use, error) bool) {
		jobs, err := v.JobsOfScript(version.Name, version.Version)
		if err != nil {
			yield(Use{}, err)
			return
		}
		for _, id := range slices.Backward(jobs) {
			files, err := s.filesOfJob(v, id, version.SHA256, wants)
			if err != nil && !errors.Is(err, state.ErrNotFound) {
				yield(Use{}, err)
				return
			}
			for i := range files {
				if !yield(Use{&files[i], id}, nil) {
					return
				}
			}
		}
	}
}

func (s *Service) filesOfJob(v *state.View, id, sources string, wants Filter) ([]File, error) {
	if sources != "" {
		spec, err := v.Spec(id)
		if err != nil || spec.Sources != sources {
			return nil, err
		}
	}
	j, err := v.Job(id)
	if err != nil {
		return nil, err
	}
	project, err := s.Select(v, j, wants)
	if err != nil {
		return nil, err
	}
	return project.Files, nil
}

// MayHaveWord reports whether a version of a script whose jobs have not expired may have a file with a folded word in
// its path, or at the start of its SHA-256. In doubt, it reports true.
func (s *Service) MayHaveWord(v *state.View, name, word string) bool {
	for d, err := range v.ScriptVersions(name) {
		if err != nil {
			return true
		}
		if len(d.Folder) == 0 {
			continue
		}
		mayHave, err := s.mayHave(v, d, func(o *sketch) bool { return o.mayHaveWord(word) })
		if mayHave || err != nil {
			return true
		}
	}
	return false
}
