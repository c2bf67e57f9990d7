package provenance

import (
	"consort/coordinator/projectfiles"
	"consort/coordinator/state"
	"consort/shared/filelist"
	"consort/shared/script"
	"consort/shared/study"
)

// addProjectToSide adds the git commit of a script's job, and notes the files that the job has received.
func (s *Service) addProjectToSide(v *state.View, side *diffSide, stored *storedJob) error {
	j := stored.job
	if j.Definition.Script == nil {
		return nil
	}
	project, err := s.cfg.Jobs.Projects().Select(v, j.Job, func(filelist.Entry, script.Access) bool { return true })
	if err != nil {
		return err
	}
	if project.Git != nil {
		side.add(SectionRun, "git commit", project.Git.Text())
	}

	side.files = map[string]*projectfiles.File{}
	for i := range project.Files {
		f := &project.Files[i]
		if s.cfg.Jobs.MayKnowFile(v, stored.caller, j.Job, f) {
			side.files[lineName(f)] = f
		}
	}
	return nil
}

// addProjectLines compares the files that either job has read as inputs. Other files get a line only if they differ, to
// explain why the digests do.
func (s *diffSide) addProjectLines(other *diffSide) {
	for name, f := range s.files {
		theirs := other.files[name]
		switch {
		case s.values[SectionInput][name] != nil: // the command names it
		case f.Access != script.NotRead, theirs != nil && theirs.Access != script.NotRead, other.values[SectionInput][name] != nil:
			s.add(SectionInput, name, f.SHA256)
		case theirs == nil || theirs.SHA256 != f.SHA256:
			s.add(SectionUnread, name, f.SHA256)
		}
	}
}

// lineName is relative to the uploaded directory, like the lines of the files that the command names.
func lineName(f *projectfiles.File) string {
	if script.IsAbove(f.Path) {
		return f.Name()
	}
	return "./" + study.WithoutKeys(f.Path)
}
