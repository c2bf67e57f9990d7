package reproduce

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"consort/cmd/consort/cli/project"
	"consort/cmd/consort/cli/samedata"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/rocrate"
	"consort/shared/siteapi"
	"consort/shared/study"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// Word is a verdict on a file, a job or a step.
type Word string

// The words of docs/reference/crates.md.
const (
	Different       Word = "different"
	Failed          Word = "failed" // of a file; its job is Different
	WithinTolerance Word = "within tolerance"
	SameData        Word = "the same data"
	Identical       Word = "identical"
	NotCompared     Word = "not compared"
	Empty           Word = "empty" // of a file
	NotRun          Word = "not run"
)

// Words is ordered: a job or a step gets the first word that one of its parts has.
var Words = []Word{Different, Failed, WithinTolerance, SameData, Identical, NotCompared, Empty, NotRun}

func (w Word) outranks(other Word) bool { return slices.Index(Words, w) < slices.Index(Words, other) }

// IsSame reports whether something was compared, and accepted.
func (w Word) IsSame() bool {
	return w == Identical || w == SameData || w == WithinTolerance
}

// Verdict compares the jobs of a step with their records.
type Verdict struct {
	Word Word `json:"verdict"`

	// These count jobs.
	Identical       int `json:"identical"`
	SameData        int `json:"sameData"`
	WithinTolerance int `json:"withinTolerance"`
	Different       int `json:"different"`
	NotCompared     int `json:"notCompared"`

	Example       string   `json:"example,omitempty"`           // of the worst kind
	Largest       string   `json:"largestDifference,omitempty"` // of numbers
	Circumstances []string `json:"circumstances,omitempty"`     // what else was different for the Example

	Failures   []string      `json:"failures,omitempty"`
	FileCounts map[Word]int  `json:"fileCounts,omitempty"`
	Files      []FileVerdict `json:"files,omitempty"`

	gap samedata.Gap
}

// Ran returns the number of jobs that have a verdict.
func (v *Verdict) Ran() int {
	return v.Identical + v.SameData + v.WithinTolerance + v.Different + v.NotCompared
}

func (v *Verdict) addJob(word Word, example string) {
	switch word {
	case Different:
		v.Different++
	case WithinTolerance:
		v.WithinTolerance++
	case SameData:
		v.SameData++
	case Identical:
		v.Identical++
		example = ""
	default:
		v.NotCompared++
	}
	if word.outranks(v.Word) {
		v.Word = word
		v.Example = example
	}
}

func (v *Verdict) addFile(f FileVerdict) {
	if v.FileCounts == nil {
		v.FileCounts = map[Word]int{}
	}
	v.FileCounts[f.Word]++
	v.Files = append(v.Files, f)
	if f.gap.Exceeds(v.gap) {
		v.gap = f.gap
		v.Largest = f.Largest + " in " + f.Title()
	}
}

func (v *Verdict) addCompleted(old *row, j *userapi.JobRecord, files []FileVerdict) {
	word := NotCompared
	example := "all result files are empty or absent, and printed output is not compared"
	for _, f := range files {
		v.addFile(f)
		if f.Word.outranks(word) {
			word = f.Word
			example = f.Title() + ": " + f.Reason
		}
	}
	if word == Different && v.Different == 0 {
		v.Circumstances = circumstances(old, j)
	}
	v.addJob(word, example)
}

// addFailed is for a job that fails now. If the crate lacks files of the original, that says nothing about its results.
func (r *Run) addFailed(step int, old *row, why string, obstacles *Tally) {
	v := &r.Steps[step].Verdict
	word := Failed
	reason := cmp.Or(rowText(&r.Crate.Steps[step], old.JobRecord), "the job") + " has failed: " + why
	if len(old.lacks) > 0 {
		obstacles.Add(old.lacksText(), reason)
		word = NotRun
		reason = old.lacksText() + ": " + reason
	} else {
		v.addJob(Different, reason)
		v.Failures = append(v.Failures, reason)
		if v.Different == 1 {
			v.Circumstances = old.hiddenText()
		}
	}

	for _, name := range r.Steps[step].unread {
		r.Steps[step].note("the step ran without files that are missing from the crate, and that the original "+
			"job did not read (supply them with --input)", name)
	}
	for _, f := range study.Manifest(old.JobRecord) {
		if !filelist.IsFolder(f.Path) {
			v.addFile(r.newFileVerdict(step, old.JobRecord, f).with(word, reason))
		}
	}
}

func (j *row) lacksText() string {
	return "files that the original job may have read are missing from the crate (" + project.Some(j.lacks) + ")"
}

func (j *row) hiddenText() []string {
	if !j.hadHiddenFiles {
		return nil
	}
	return []string{"the original job had more files or directories, which the crate leaves out; if the script " +
		"needs one of them to exist, the author can add it with --with"}
}

// judge compares the rows of a sweep that has ended, and notes their results for later steps.
func (r *Run) judge(ctx context.Context, step int, g *group) error {
	left := map[string]*row{}
	for _, old := range g.rows {
		left[old.name] = old
	}
	err := r.Files.ReadStudy(ctx, r.Client, userapi.StudyOf(definition.SweepScheme+g.name), func(s *rocrate.Study) error {
		for j, err := range s.Jobs(len(s.Steps) - 1) {
			if err != nil {
				return err
			}
			old := left[j.Row]
			if delete(left, j.Row); old == nil {
				continue
			}
			r.noteResults(step, old, j)
			r.copies[old.ID] = cmp.Or(r.noteOtherReads(r.Steps[step], g, j), r.authorsCopy(r.Steps[step], old))

			files, err := r.compareJobs(ctx, step, old.JobRecord, j)
			if err != nil {
				return err
			}
			r.Steps[step].addCompleted(old, j, files)
		}
		return nil
	})
	if err != nil || len(left) == 0 {
		return err
	}

	var obstacles Tally
	for failed, err := range r.Client.SweepRows(ctx, g.name, []string{"phase!=" + string(uws.Completed)}) {
		if old := left[failed.Name]; err != nil {
			return err
		} else if old != nil && failed.Phase == string(uws.Error) {
			delete(left, failed.Name)
			r.addFailed(step, old, fmt.Sprintf("%s; see: consort sweep logs %s %s", failed.Reason, g.name, failed.Name), &obstacles)
		}
	}
	r.Steps[step].Obstacles = append(r.Steps[step].Obstacles, obstacles.Lines()...)
	if len(left) > 0 {
		return fmt.Errorf("rows of the sweep %s were aborted, held or deleted, so their results cannot be compared", g.name)
	}
	return nil
}

func (r *Run) noteResults(step int, old *row, j *userapi.JobRecord) {
	r.noteRemade(old.JobRecord, j)
	r.results[old.ID] = study.Manifest(j)
	for _, f := range r.results[old.ID] {
		if !r.has(f.SHA256) {
			r.makers[f.SHA256] = j.ID
		}
	}
	for _, cell := range study.Cells(old.JobRecord) {
		if now := j.Returned[cell.Name]; cell.IsReturned && now != cell.Text {
			cell.Text = now
			r.returned[old.ID] = append(r.returned[old.ID], cell)
		}
	}
	if dir := "."; r.Crate.HasSubject(step) && !j.Expired {
		if r.Crate.Steps[step].Sweep != "" {
			dir = old.name
		}
		if part := r.Crate.Steps[step].Part; part > 0 {
			dir = fmt.Sprint(part, ".", dir)
		}
		for _, item := range rocrate.ResultItems(dir, j) {
			r.last = append(r.last, lastFile{userapi.StudyFile{Job: j.ID, SHA256: item.SHA256, Size: item.Size}, item.Place, step})
		}
	}
}

// circumstances returns what was different for a job, apart from its results.
func circumstances(old *row, j *userapi.JobRecord) (all []string) {
	add := func(what, before, now string) {
		if before != now {
			all = append(all, fmt.Sprintf("%s: %s, now %s", what, cmp.Or(before, "not recorded"), cmp.Or(now, "not recorded")))
		}
	}
	software := func(f siteapi.Facts) (text string) {
		for _, s := range f.Software {
			text += fmt.Sprintf(" %s %.20s", s.Name, s.Version)
		}
		return strings.TrimSpace(text + " " + f.Image)
	}
	if old.hasNewInputs {
		all = append(all, "inputs: earlier steps produced different files")
	}
	if len(old.lacks) > 0 {
		all = append(all, "inputs: "+old.lacksText())
	}
	if old.hasOwnInputs {
		all = append(all, "inputs: your files from --input may differ from the author's")
	}
	if old.replaced != nil {
		all = append(all, "inputs: the original job had the output of an earlier run, which is not in the crate: "+
			project.Some(slices.Compact(slices.Sorted(slices.Values(old.replaced)))))
	}
	facts := j.Payload().Facts
	add("processor", old.facts.Processor, facts.Processor)
	add("software", software(old.facts), software(facts))
	add("cores", fmt.Sprint(old.Resources.TotalCores()), fmt.Sprint(j.Resources.TotalCores()))
	add("site", old.Site, j.Site)
	if len(all) == 0 || strings.HasPrefix(all[0], "site") {
		causes := "the clock, random numbers, or its path"
		if old.hadHiddenFiles {
			causes = "the clock, random numbers, its path, or the names of files that the crate leaves out"
		}
		all = append(all, "inputs, processor and recorded software are the same; the code may depend on "+causes)
	}
	return slices.Concat(all, seedCircumstances(old.facts.HashSeed, facts.HashSeed))
}
