package reproduce

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"consort/cmd/consort/cli/samedata"
	"consort/shared/definition"
	"consort/shared/rocrate"
	"consort/shared/sbatch"
	"consort/shared/script"
	"consort/shared/siteapi"
	"consort/shared/study"
	"consort/shared/userapi"
	"consort/shared/uws"
)

const notRun = "not run"

// Verdict compares the jobs of a step with their records.
type Verdict struct {
	Word      string `json:"verdict"` // identical, the same data, different, or not run
	Identical int    `json:"identical"`
	SameData  int    `json:"sameData"`
	Different int    `json:"different"`

	Example       string   `json:"example,omitempty"`           // of the worst kind
	Largest       string   `json:"largestDifference,omitempty"` // of numbers
	Circumstances []string `json:"circumstances,omitempty"`     // what else was different for the Example

	gap samedata.Gap
}

func (v *Verdict) add(r samedata.Result, circumstances func() []string) {
	switch {
	case r.Verdict == samedata.Different:
		if v.Different++; v.Different == 1 {
			v.Word, v.Example, v.Circumstances = "different", r.Reason, circumstances()
		}
	case r.Verdict == samedata.SameData:
		if v.SameData++; v.SameData == 1 && v.Different == 0 {
			v.Word, v.Example = "the same data", r.Reason
		}
	default:
		if v.Identical++; v.Word == notRun {
			v.Word = "identical"
		}
	}
}

// judge compares the rows of a sweep that has ended, and notes their results for later steps.
func (r *Run) judge(ctx context.Context, step int, g *group) error {
	about, v, left := &r.Crate.Steps[step], &r.Steps[step].Verdict, map[string]*row{}
	for _, old := range g.rows {
		left[old.name] = old
	}
	err := r.Files.readStudy(ctx, r.Client, []string{definition.SweepScheme + g.name}, func(s *rocrate.Study) error {
		for j, err := range s.Jobs(len(s.Steps) - 1) {
			if err != nil {
				return err
			}
			old := left[j.Row]
			if delete(left, j.Row); old == nil {
				continue
			}
			r.noteResults(step, old, j)
			r.noteOtherReads(r.Steps[step], g, j)
			result, err := r.compareJobs(ctx, v, rowText(about, old.JobRecord), old.JobRecord, j)
			if err != nil {
				return err
			}
			v.add(result, func() []string { return circumstances(old, j) })
		}
		return nil
	})
	if err != nil || len(left) == 0 {
		return err
	}
	for failed, err := range r.Client.SweepRows(ctx, g.name, []string{"phase!=" + string(uws.Completed)}) {
		if old := left[failed.Name]; err != nil {
			return err
		} else if old != nil && failed.Phase == string(uws.Error) {
			delete(left, failed.Name)
			reason := fmt.Sprintf("%s has failed: %s; see: consort sweep logs %s %s",
				cmp.Or(rowText(about, old.JobRecord), "it"), failed.Reason, g.name, failed.Name)
			v.add(samedata.Result{Reason: reason}, func() []string { return nil })
		}
	}
	if len(left) > 0 {
		return fmt.Errorf("rows of the sweep %s were aborted, held or deleted", g.name)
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
	if dir := "."; r.Crate.IsLast(step) && !j.Expired {
		if r.Crate.Steps[step].Sweep != "" {
			dir = old.name
		}
		if part := r.Crate.Steps[step].Part; part > 0 {
			dir = fmt.Sprint(part, ".", dir)
		}
		for _, item := range rocrate.ResultItems(dir, j) {
			r.last = append(r.last, lastFile{userapi.StudyFile{Job: j.ID, SHA256: item.SHA256, Size: item.Size}, item.Place})
		}
	}
}

// byName returns the files of a job. The only file of an output is found whatever its name, which can have a date. So are
// the logs of a job script, which have the number of the batch job.
func byName(j *userapi.JobRecord, d *definition.Definition) map[string]userapi.RecordFile {
	all, files, counts := study.Manifest(j), map[string]userapi.RecordFile{}, map[string]int{}
	for _, f := range all {
		counts[f.Output]++
	}
	for _, f := range all {
		if o := d.Output(f.Output); counts[f.Output] == 1 && o != nil && !o.IsCollection() {
			files[f.Output] = f
		} else if log := logPattern(d, f.Path); log != "" && files[log].Path == "" {
			files[log] = f
		} else {
			files[f.Output+"/"+f.Path] = f
		}
	}
	return files
}

func logPattern(d *definition.Definition, file string) string {
	if b := d.JobScript(); b != nil {
		for _, pattern := range []string{b.Output, b.Error} {
			if strings.Contains(pattern, "%") && sbatch.IsFileOf(path.Join(d.Script.Directory, pattern), file) {
				return pattern
			}
		}
	}
	return ""
}

// uncollected returns a function that reports whether the original job's agent may have left out a result that agents
// collect now: an unchanged file of a changed dataset, or a file above the working directory or among the inputs.
func uncollected(folder script.Folder, original map[string]userapi.RecordFile) func(userapi.RecordFile) bool {
	isApart := func(f userapi.RecordFile) bool {
		return script.IsAbove(f.Path) || strings.Contains("/"+f.Path, "/"+script.InputsDir+"/")
	}
	hasApart := slices.ContainsFunc(slices.Collect(maps.Values(original)), isApart)
	return func(f userapi.RecordFile) bool {
		isGiven := func(given script.File) bool { return given.Path == f.Path && given.SHA256 == f.SHA256 }
		return isApart(f) && !hasApart || slices.ContainsFunc(folder, isGiven)
	}
}

// compareJobs returns the worst verdict on the files of two jobs.
func (r *Run) compareJobs(
	ctx context.Context, v *Verdict, row string, old, j *userapi.JobRecord,
) (worst samedata.Result, err error) {
	d := r.Crate.Source(old.Code).Definition
	before, now := byName(old, d), byName(j, d)
	wasUncollected := uncollected(r.Crate.Source(old.Code).Folder, before)
	worst.Verdict = samedata.SameBytes
	for _, name := range slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(now))))) {
		a, b := before[name], now[name]
		var result samedata.Result
		where := strings.TrimPrefix(row+", "+r.nameOf(old.Code, cmp.Or(a.Path, b.Path)), ", ")
		switch {
		case a.Path == "" && wasUncollected(b):
			continue
		case a.Path == "":
			result.Reason = "only the new job has made it"
		case b.Path == "":
			result.Reason = "the new job has not made it"
		case a.SHA256 == b.SHA256:
			continue
		case !r.has(a.SHA256) || j.Expired || b.SHA256 == "":
			result.Reason = "the bytes differ; the data are not compared, because the crate has only its SHA-256"
		default:
			if result, err = r.compareFiles(ctx, v, where, a, userapi.StudyFile{Job: j.ID, SHA256: b.SHA256, Size: b.Size}); err != nil {
				return worst, err
			}
		}
		if result.Verdict < worst.Verdict {
			worst.Verdict, worst.Reason = result.Verdict, where+": "+cmp.Or(result.Reason, "only the time or the form of writing differs")
		}
	}
	return worst, nil
}

func (r *Run) compareFiles(
	ctx context.Context, v *Verdict, where string, a userapi.RecordFile, b userapi.StudyFile,
) (samedata.Result, error) {
	old, err := r.open(a.SHA256)
	if err != nil {
		return samedata.Result{}, err
	}
	defer old.Close()
	now, err := r.fetch(ctx, b)
	if err != nil {
		return samedata.Result{}, err
	}
	defer now.Close()
	result, err := samedata.Compare(io.NewSectionReader(old, 0, a.Size), now.reader())
	if result.Verdict == samedata.Different {
		if gap := samedata.LargestGap(io.NewSectionReader(old, 0, a.Size), now.reader()); gap.Exceeds(v.gap) {
			v.gap, v.Largest = gap, gap.String()+" in "+where
		}
	}
	return result, err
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
		all = append(all, "inputs: earlier steps have made other bytes")
	}
	if old.lacksReplaced {
		all = append(all, "inputs: the original had the output of an earlier run, and the crate lacks that run")
	}
	facts := j.Payload().Facts
	add("processor", old.facts.Processor, facts.Processor)
	add("software", software(old.facts), software(facts))
	add("cores", fmt.Sprint(old.Resources.TotalCores()), fmt.Sprint(j.Resources.TotalCores()))
	add("site", old.Site, j.Site)
	if len(all) == 0 || strings.HasPrefix(all[0], "site") {
		all = append(all, "inputs, processor and recorded software are the same; it may use the clock, random numbers, or its path")
	}
	return all
}
