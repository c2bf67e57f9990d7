package reproduce

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/userapi"
)

// A script finds the outputs of earlier steps among the files of its project. So its reproduction gets another folder.list,
// in which these paths have the new content, and which is signed like any other. Only the crate chooses the paths.

// remadeJob is the new job for a recorded one whose outputs a script has read.
type remadeJob struct {
	id    string
	files map[string]userapi.RecordFile // by the GroupFile.Result of the recorded files
}

// links has the files that the jobs of a group have read, with their sources, by their paths.
type links struct {
	files  map[string]userapi.GroupFile
	groups map[*userapi.FileGroup]bool
}

// add fails if a job has got one of these paths from another source, because the rows of a sweep share one folder.
func (l *links) add(j *userapi.JobRecord) (ok bool) {
	if l.files == nil {
		l.files = map[string]userapi.GroupFile{}
		l.groups = map[*userapi.FileGroup]bool{}
	}

	var added []userapi.GroupFile
	for _, g := range j.FileGroups() {
		if l.groups[g] {
			continue
		}
		for _, f := range g.Files {
			known, isKnown := l.files[f.Path]
			if isKnown && !isSameSource(known, f) {
				return false
			}
			added = append(added, f)
		}
	}

	for _, f := range added {
		l.files[f.Path] = f
	}
	for _, g := range j.FileGroups() {
		l.groups[g] = true
	}
	return true
}

func isSameSource(a, b userapi.GroupFile) bool {
	return a.Job == b.Job && a.SHA256 == b.SHA256 && a.Replaced == b.Replaced
}

// KnowsReads reports whether a record names all files of its project that the job can have read.
func KnowsReads(j *userapi.JobRecord) bool { return j.Project != nil && !j.Project.Partial }

// addMakers adds the jobs whose outputs are in some groups.
func addMakers(jobs map[string]bool, groups []*userapi.FileGroup) {
	for _, g := range groups {
		for _, f := range g.Files {
			if f.Job != "" {
				jobs[f.Job] = true
			}
		}
	}
}

// noteRemade finds the new file for each recorded result of a job, in the same way as the verdict.
func (r *Run) noteRemade(old, j *userapi.JobRecord) {
	d := r.Crate.Source(old.Code).Definition
	now := byName(j, d)
	remade := &remadeJob{id: j.ID, files: map[string]userapi.RecordFile{}}
	for name, f := range byName(old, d) {
		remade.files[f.Output] = now[name]
		remade.files[f.Output+"/"+f.Path] = now[name]
		if now[name].SHA256 != f.SHA256 && f.Size > 0 {
			r.isOutdated[f.SHA256] = true
		}
	}
	if r.isRead[old.ID] {
		r.remade[old.ID] = remade
	}
}

// newVersion returns a file as an earlier step has written it again, with the new job. Otherwise it says why not.
func (r *Run) newVersion(f *userapi.GroupFile) (_ filelist.Entry, job, whyNot string) {
	recorded := filelist.Entry{Path: f.Path, SHA256: f.SHA256, Size: f.Size}
	maker := r.remade[f.Job]
	switch {
	case f.Untraced:
		return recorded, "", "the step that wrote the file is not in the crate"
	case f.Job == "":
		return recorded, "", ""
	case !r.willRun[f.Job]:
		return recorded, "", "the job that wrote the file was not run"
	case maker == nil:
		return recorded, "", "the job that wrote the file has not completed"
	}

	now := maker.files[f.Result]
	if !ids.ValidSHA256(now.SHA256) {
		return recorded, "", "the earlier step did not write the file this time"
	}
	if now.SHA256 != f.SHA256 && r.As.Trusted && project.IsLoadedUnasked(f.Path) { // the server could choose the code
		return recorded, "", "a changed module or dependency list could run unchecked code, so the new version is " +
			"used only in a sandbox, without --site"
	}
	return filelist.Entry{Path: f.Path, SHA256: now.SHA256, Size: now.Size}, maker.id, ""
}

// renew returns the file that the new jobs receive in place of a recorded one, and notes its source.
func (r *Run) renew(s *submission, recorded filelist.Entry) filelist.Entry {
	f := s.links.files[recorded.Path]
	if f.SHA256 != recorded.SHA256 || f.Job == "" && !f.Untraced {
		return recorded
	}
	now, job, _ := r.newVersion(&f)
	if r.canSend(now.SHA256) {
		s.produced[now.Path] = userapi.ProducedFile{Path: now.Path, SHA256: now.SHA256, Job: job}
	}
	return now
}

func (r *Run) canSend(sha string) bool { return r.has(sha) || r.makers[sha] != "" }

// checkReads fails if a row cannot get a file that it has read. It notes where the row gets the author's copy.
func (r *Run) checkReads(s *submission, j *row) error {
	j.hasOwnInputs = len(s.absent.supplied) > 0
	j.hadHiddenFiles = r.Crate.Source(j.Code).HasHidden()
	for _, stored := range r.codes[j.Code].absent.unlisted(j.JobRecord) {
		r.runWithout(s.step, j, stored)
	}

	for f := range j.ProjectFiles() {
		if f.Replaced {
			j.replaced = append(j.replaced, r.Crate.NameOf(j.Code, f.Path))
			continue
		}

		now, _, whyNot := r.newVersion(f)
		if !r.canSend(now.SHA256) && r.codes[j.Code].absent.mayLack(f) {
			r.runWithout(s.step, j, f.Path)
			continue
		}
		if !r.canSend(now.SHA256) {
			return fmt.Errorf("the job's input %s is missing from the crate, and %s", r.Crate.NameOf(j.Code, f.Path), whyNot)
		}
		if whyNot != "" {
			s.step.note("the step uses the author's copy, because "+whyNot, r.Crate.NameOf(j.Code, f.Path))
		}
		if f.Untraced && r.Crate.Gaps == nil { // not every stored crate lists its gaps
			r.Crate.Gaps = []string{"the step that wrote " + r.Crate.NameOf(j.Code, f.Path)}
		}
		j.hasNewInputs = j.hasNewInputs || now.SHA256 != f.SHA256
	}
	return nil
}

// renewRow changes the list of the files that one row adds to the folder. Their paths begin with the name of the list.
func (r *Run) renewRow(s *submission, files filelist.List, mayLack bool) (renewed filelist.List) {
	list := userapi.SweepFile{Collection: true, Members: map[string]userapi.SweepFile{}}
	name := ""
	for _, f := range files {
		inList := f.Path
		name, f.Path, _ = strings.Cut(f.Path, "/")
		now := r.renew(s, f)
		if mayLack && now.Size > 0 && !r.canSend(now.SHA256) {
			continue
		}

		now.Path = inList
		renewed = append(renewed, now)
		list.Members[inList] = userapi.SweepFile{SHA256: now.SHA256, Size: now.Size}
	}

	s.rowFiles[renewed.Hash()+"/"+name] = list
	return renewed
}

// renewFolder returns the folder for the new jobs of a script. The rows that need a missing file are removed already.
func (r *Run) renewFolder(s *submission, code string) (folder script.Folder) {
	var leftOut []string
	for _, f := range r.Crate.Source(code).Folder {
		f.Entry = r.renew(s, f.Entry)
		switch {
		case s.links.files[f.Path].Replaced: // the author's copy would hide that a step is missing
			leftOut = append(leftOut, f.Path)
		case f.Size > 0 && !r.canSend(f.SHA256):
			if name := r.Crate.NameOf(code, f.Path); !s.step.isNoted[[2]string{withoutInputs, name}] {
				s.step.unread = append(s.step.unread, name)
			}
			leftOut = append(leftOut, f.Path)
		default:
			folder = append(folder, f)
		}
	}

	for _, f := range s.absent.supplied {
		s.step.note("the step uses your file from --input, for which the crate has no checksum", r.Crate.NameOf(code, f.Path))
		folder = append(folder, f)
	}
	return withDirectoriesOf(folder, leftOut)
}

// withDirectoriesOf adds the directories of files that are left out, because a script may write into them.
func withDirectoriesOf(folder script.Folder, leftOut []string) script.Folder {
	exists := map[string]bool{}
	for _, f := range folder {
		exists[path.Dir(f.Path)] = true
	}
	for _, p := range leftOut {
		dir := path.Dir(p)
		if dir != "." && !exists[dir] && !script.IsFrame("", dir) {
			exists[dir] = true
			folder = append(folder, script.File{Entry: filelist.Entry{Path: dir + "/"}})
		}
	}
	return folder
}

// storeSources links the new jobs to those of the earlier steps.
func (r *Run) storeSources(ctx context.Context, s *submission) error {
	sources := userapi.ScriptSources{Files: slices.Collect(maps.Values(s.produced)), Rows: s.rowFiles}
	stored, err := r.Client.StoreSources(ctx, s.Definition, sources)
	if err != nil {
		return err
	}

	s.Sources = stored.ID
	for _, text := range stored.Warnings {
		r.Notef("Warning: %s", text)
	}
	return nil
}

// noteOtherReads is for a new job that has read a result without a link: the author has copied the file by hand, or the
// original job did not read it. It returns the name of one such file.
func (r *Run) noteOtherReads(step *Step, g *group, j *userapi.JobRecord) (name string) {
	first := g.rows[0]
	if first.Project == nil || len(r.isOutdated) == 0 {
		return ""
	}
	for f := range j.ProjectFiles() {
		if g.links.files[f.Path].Job == "" && r.isOutdated[f.SHA256] && !f.Maybe {
			name = r.Crate.NameOf(first.Code, f.Path)
			step.note("the step has read the author's copy of a result that has changed in this reproduction", name)
		}
	}
	return name
}

// note adds to Notes, once for each reason and file.
func (s *Step) note(reason, file string) {
	key := [2]string{reason, file}
	if s.isNoted[key] {
		return
	}
	s.isNoted[key] = true
	s.notes.Add(reason, file)
	s.Notes = s.notes.Lines()
}
