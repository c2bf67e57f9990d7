package studies

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/projectfiles"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/study"
	"consort/shared/userapi"
)

// project is what a Study keeps of the project of one job.
type project struct {
	userapi.RecordProject // without Groups
	groups                []*group
}

// group has files that jobs of one step have read together.
type group struct {
	userapi.FileGroup
	directory string // in which the script has started
	isPartial bool
}

func (g *group) nameOf(f *userapi.GroupFile) string { return script.ResultPath(g.directory, f.Path) }

// Why the job that has produced a file is no step.
const (
	makerUnknown    = "a job that is deleted, not shared with you, or in another federation"
	makerUnfinished = study.UnfinishedMaker
	makerWithKeys   = "a job whose file names contain access keys from URLs"
)

// projectNotes has what the warnings say about the projects of all jobs.
type projectNotes struct {
	makers     map[string]string   // by job: why it is no step, or ""
	untraced   map[string]names    // by that reason
	leftOut    map[string]bool     // the jobs that have produced the untraced files
	unobserved map[string]int      // jobs by the reason
	withHidden int                 // jobs
	files      []projectfiles.File // which may be retracted
}

// addProject adds the files that the job of a script has read, and enqueues the jobs that have produced them.
func (w *Study) addProject(r *record, reserve reserveFunc) error {
	if r.job.Definition.Script == nil {
		return nil
	}
	bytes := w.Definitions.Files(r.code)[definition.FolderFile].Size
	for _, in := range r.job.Spec.Inputs {
		bytes += in.Folder.GetListSize()
	}
	if err := reserve(script.FolderMemory(bytes)); err != nil {
		return err
	}

	return w.State.View(func(v *state.View) error {
		found, err := w.Jobs.Project(v, w.caller, r.job.Job)
		if err != nil {
			return err
		}
		groups, err := w.groupsOf(v, r, found)
		if err != nil || !found.IsRecorded {
			return err
		}

		p := &r.member.project
		p.groups = groups
		p.Git = found.Git
		p.Unobserved = study.WithoutKeys(found.Unobserved)
		p.OnlyNode = found.OnlyNode
		p.Partial = !w.Jobs.ReadsSources(w.caller, r.job.Job)
		r.member.hasProject = true
		w.memoryOfFiles += 8 * len(groups)

		if found.HasHidden {
			w.notes.withHidden++
		}
		if p.Unobserved != "" && !r.Unfinished {
			w.notes.unobserved[p.Unobserved]++
		}
		return nil
	})
}

// groupsOf looks closely only at the files of new groups, because most rows of a sweep read the same files.
func (w *Study) groupsOf(v *state.View, r *record, found *projectfiles.Project) (groups []*group, err error) {
	s := w.stepBy[r.ID]
	if s.Sweep == "" {
		g, err := w.newGroup(v, r, found.Files)
		return []*group{g}, err
	}

	numbers := s.grouper.Add(found.Files, func(places []int) {
		files := make([]projectfiles.File, len(places))
		for n, i := range places {
			detach(&found.Files[i]) // the grouper keeps it
			files[n] = found.Files[i]
			w.memoryOfFiles += projectFileMemory + len(files[n].Path)
		}
		g, groupErr := w.newGroup(v, r, files)
		s.groups = append(s.groups, g)
		err = errors.Join(err, groupErr)
	})
	for _, number := range numbers {
		groups = append(groups, s.groups[number])
	}
	return groups, err
}

// detach copies the texts of a file, which would keep all of their list in memory.
func detach(f *projectfiles.File) {
	f.Path = strings.Clone(f.Path)
	f.SHA256 = strings.Clone(f.SHA256)
}

func (w *Study) newGroup(v *state.View, r *record, files []projectfiles.File) (*group, error) {
	retractions, _, err := v.Retractions(nil, 1)
	if err != nil {
		return nil, err
	}

	g := &group{directory: r.job.Definition.Script.Directory}
	g.Files = make([]userapi.GroupFile, 0, len(files))
	for _, f := range files {
		detach(&f)
		w.memoryOfFiles += fileMemory + len(f.Path) + len(f.Result)
		if len(retractions) > 0 {
			w.notes.files = append(w.notes.files, f)
			w.memoryOfFiles += fileMemory
		}

		recorded, err := w.follow(v, r, &f)
		if err != nil {
			return nil, err
		}
		if study.HasKeys(f.Path) {
			g.isPartial = true
		} else {
			g.Files = append(g.Files, recorded)
		}
	}
	return g, nil
}

// follow returns a file as a record has it. It enqueues the job that has produced the file, or notes why it does not.
func (w *Study) follow(v *state.View, r *record, f *projectfiles.File) (userapi.GroupFile, error) {
	recorded := userapi.GroupFile{
		Path: f.Path, SHA256: f.SHA256, Size: f.Size, Maybe: f.Access == script.MaybeRead, OfRow: f.IsOfRow,
	}
	if f.Link == (projectfiles.Link{}) {
		w.noteUnlinked(r, f)
		return recorded, nil
	}
	w.linked[f.SHA256] = true
	if f.IsReplaced && !w.Jobs.Projects().MayBeAppendedTo(f) {
		recorded.Replaced = true
		return recorded, nil
	}

	reason, err := w.whyNoStep(v, f)
	if err != nil {
		return recorded, err
	}
	if reason != "" {
		addName(w.notes.untraced, reason, f.Name())
		w.notes.leftOut[f.Job] = true
		recorded.Untraced = true
		return recorded, nil
	}

	if recorded.Maybe && len(w.without) > 0 {
		maker, err := v.Job(f.Job)
		if err != nil || slices.Contains(w.without, maker.Id) || slices.Contains(w.without, maker.Sweep) {
			return recorded, err
		}
	}

	w.enqueue(f.Job)
	recorded.Job = f.Job
	recorded.Result = f.Result
	return recorded, nil
}

// whyNoStep returns "" if the job that has produced a file can be in a crate.
func (w *Study) whyNoStep(v *state.View, f *projectfiles.File) (string, error) {
	if f.IsUntraced {
		return makerUnknown, nil
	}
	if study.HasKeys(f.Path) || study.HasKeys(f.Result) {
		return makerWithKeys, nil
	}
	reason, isKnown := w.notes.makers[f.Job]
	if isKnown {
		return reason, nil
	}

	switch maker, err := w.readJob(v, w.caller, f.Job); {
	case errors.Is(err, command.ErrNotFound):
		reason = makerUnknown
	case err != nil:
		return "", err
	case isUnfinished(maker):
		reason = makerUnfinished
	}
	w.notes.makers[f.Job] = reason
	return reason, nil
}

// record returns the project for the next line of a step.
func (p *project) record(written study.WrittenGroups) *userapi.RecordProject {
	recorded := p.RecordProject
	for _, g := range p.groups {
		recorded.Groups = append(recorded.Groups, written.Next(&g.FileGroup))
		recorded.Partial = recorded.Partial || g.isPartial
	}
	return &recorded
}

// eachFile visits the files of each group of a step's jobs once.
func (s *step) eachFile(visit func(*group, *userapi.GroupFile)) {
	isVisited := map[*group]bool{}
	for _, m := range s.members {
		for _, g := range m.project.groups {
			if isVisited[g] {
				continue
			}
			isVisited[g] = true
			for i := range g.Files {
				visit(g, &g.Files[i])
			}
		}
	}
}

// summariseProjects returns nil if no job of the step has a recorded project.
func (s *step) summariseProjects() *userapi.StepProject {
	if !slices.ContainsFunc(s.members, func(m *member) bool { return m.hasProject }) {
		return nil
	}

	read := names{}
	maybeRead := names{}
	s.eachFile(func(g *group, f *userapi.GroupFile) {
		if f.Maybe {
			maybeRead[g.nameOf(f)] = true
		} else {
			read[g.nameOf(f)] = true
		}
	})

	const shown = 8
	summary := &userapi.StepProject{Read: read.text(shown), MaybeRead: maybeRead.text(shown)}
	for _, m := range s.members {
		if git := m.project.Git; git != nil && !slices.Contains(summary.Commits, *git) {
			summary.Commits = append(summary.Commits, *git)
		}
	}
	return summary
}

// warnBehindGaps looks for retractions behind the jobs that have produced inputs, but are no steps.
func (w *Study) warnBehindGaps(ctx context.Context) error {
	warnings, err := w.Provenance.RetractedBehind(ctx, w.caller, slices.Sorted(maps.Keys(w.notes.leftOut)))
	for _, text := range warnings {
		w.warn("%s", text)
	}
	return err
}

func (w *Study) warnOfProjects(v *state.View) error {
	notes := w.notes
	w.notes = projectNotes{}

	for _, reason := range slices.Sorted(maps.Keys(notes.untraced)) {
		w.addGap("a step is missing: %s came from %s", notes.untraced[reason].text(shownNames), reason)
	}
	if notes.withHidden > 0 {
		w.addGap("a step is missing: %s read outputs of jobs that are not shared with you", study.Count(notes.withHidden, "job"))
	}
	for _, reason := range slices.Sorted(maps.Keys(notes.unobserved)) {
		w.warn("the reads of %s were not observed (%s), so all uploaded files count as inputs",
			study.Count(notes.unobserved[reason], "job"), reason)
	}

	retracted, err := w.Jobs.RetractedFiles(v, w.caller, notes.files)
	retracted = slices.CompactFunc(retracted, func(a, b jobs.RetractedFile) bool {
		return a.File.Path == b.File.Path && a.Retraction == b.Retraction
	})
	for _, text := range jobs.RetractionWarnings(retracted) {
		w.warn("%s", text)
	}
	return err
}

// shownNames is the number of files that a warning names.
const shownNames = 3

// names is a set of file names.
type names map[string]bool

func addName[Key comparable](sets map[Key]names, key Key, name string) {
	if sets[key] == nil {
		sets[key] = names{}
	}
	sets[key][name] = true
}

// text returns the first names, and the number of the others.
func (n names) text(most int) string {
	sorted := slices.Sorted(maps.Keys(n))
	if len(sorted) <= most {
		return strings.Join(sorted, ", ")
	}
	return fmt.Sprintf("%s and %s", strings.Join(sorted[:most], ", "), study.Count(len(sorted)-most, "more file"))
}
