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
	"consort/shared/filelist"
	"consort/shared/sbatch"
	"consort/shared/script"
	"consort/shared/study"
	"consort/shared/userapi"
)

// FileVerdict compares one result with its record.
type FileVerdict struct {
	Name        string  `json:"name"` // in the project
	Row         string  `json:"row,omitempty"`
	Word        Word    `json:"verdict"`
	Reason      string  `json:"reason,omitempty"`
	Largest     string  `json:"largestDifference,omitempty"`
	Relative    float64 `json:"relativeDifference,omitempty"` // see samedata.Result
	AuthorsCopy string  `json:"authorsCopy,omitempty"`        // an input, also of an earlier step, that was not made again

	job      string
	recorded userapi.RecordFile
	gap      samedata.Gap

	isUnpublished bool // a hidden file or saved standard output that the crate leaves out
}

// Title returns the name with the row.
func (f *FileVerdict) Title() string {
	if f.Row == "" {
		return f.Name
	}
	return "row " + f.Row + ", " + f.Name
}

func (f FileVerdict) with(word Word, reason string) FileVerdict {
	f.Word = word
	f.Reason = reason
	return f
}

func (r *Run) newFileVerdict(step int, j *userapi.JobRecord, f userapi.RecordFile) FileVerdict {
	v := FileVerdict{Name: r.Crate.NameOf(j.Code, f.Path), job: j.ID, recorded: f}
	if r.Crate.Steps[step].Sweep != "" {
		v.Row = j.Row
	}
	return v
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
	if b := batchOf(d); b != nil {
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
func uncollected(folder script.Folder, original map[string]userapi.RecordFile, isNewAgent bool) func(userapi.RecordFile) bool {
	isApart := func(f userapi.RecordFile) bool {
		return script.IsAbove(f.Path) || strings.Contains("/"+f.Path, "/"+script.InputsDir+"/")
	}
	hasApart := isNewAgent || slices.ContainsFunc(slices.Collect(maps.Values(original)), isApart)
	return func(f userapi.RecordFile) bool {
		isGiven := func(given script.File) bool { return given.Path == f.Path && given.SHA256 == f.SHA256 }
		return isApart(f) && !hasApart || slices.ContainsFunc(folder, isGiven)
	}
}

// compareJobs returns the verdicts on the files of two jobs.
func (r *Run) compareJobs(ctx context.Context, step int, old, j *userapi.JobRecord) (all []FileVerdict, err error) {
	source := r.Crate.Source(old.Code)
	before := byName(old, source.Definition)
	now := byName(j, source.Definition)
	wasUncollected := uncollected(source.Folder, before, old.Project != nil && old.Project.Unobserved == "")
	given := r.givenContents(old, j)

	names := maps.Clone(now)
	maps.Copy(names, before)
	for _, name := range slices.Sorted(maps.Keys(names)) {
		a := before[name]
		b := now[name]
		f := r.newFileVerdict(step, old, names[name])
		switch {
		case filelist.IsFolder(a.Path) && filelist.IsFolder(b.Path):
			continue
		case a.Path == "" && filelist.IsFolder(b.Path) && source.HasHidden(): // the original may have received it
			continue
		case filelist.IsFolder(a.Path) && slices.Contains(source.Folder, script.File{Entry: filelist.Entry{Path: a.Path}}):
			continue // stored jobs can have received directories among their results
		case a.Path == "" && wasUncollected(b):
			f = f.with(NotCompared, "the crate has no record of this file, and the original job's site may not "+
				"have collected it")
		case a.Path == "":
			f = f.with(Different, "only the new job produced this file")
		case b.Path == "":
			f = f.with(Different, "the new job did not produce this file")
		case a.SHA256 == b.SHA256 && a.Size == 0:
			f = f.with(Empty, "both files are empty")
		case a.SHA256 == "" && b.SHA256 == "":
			f = f.with(NotCompared, "the file's checksum is not recorded")
		case a.SHA256 == b.SHA256:
			f.Word = Identical
		case j.Expired || b.SHA256 == "":
			f = f.with(Different, "the bytes differ; the data are not compared, because the server does not have "+
				"the new file (use another --name to run again)")
		case !r.has(a.SHA256) && filelist.IsHiddenOutput(script.ResultPath("", a.Path)):
			f = f.with(Different, "the bytes differ; the crate leaves out this hidden file")
			f.isUnpublished = true
		case !r.has(a.SHA256) && source.Definition.Script != nil && a.Path == source.Definition.Script.Stdout:
			f = f.with(Different, "the bytes differ; the crate leaves out this saved standard output")
			f.isUnpublished = true
		case !r.has(a.SHA256):
			f = f.with(Different, "the bytes differ; the data are not compared, because the crate has only the "+
				"file's SHA-256 (supply the original with --input)")
		default:
			if err := r.compareFiles(ctx, &f, j, b); err != nil {
				return nil, err
			}
		}

		if f.Word == Identical && a.Path != b.Path {
			f.Reason = fmt.Sprintf("the file's name is now %s", r.Crate.NameOf(old.Code, b.Path))
		}
		f.AuthorsCopy = cmp.Or(r.copies[old.ID], given[b.SHA256])
		all = append(all, f)
	}
	return all, nil
}

var wordOf = map[samedata.Verdict]Word{
	samedata.SameBytes: Identical, samedata.SameData: SameData, samedata.WithinTolerance: WithinTolerance, samedata.Different: Different,
}

// compareFiles completes the verdict on a recorded file, for which the job j has made another.
func (r *Run) compareFiles(ctx context.Context, f *FileVerdict, j *userapi.JobRecord, made userapi.RecordFile) error {
	a, err := r.open(f.recorded.SHA256)
	if err != nil {
		return err
	}
	defer a.Close()

	b, err := r.fetch(ctx, userapi.StudyFile{Job: j.ID, SHA256: made.SHA256, Size: made.Size})
	if err != nil {
		return err
	}
	defer b.Close()

	options := samedata.Options{Tolerance: r.Tolerance}
	result, err := options.Compare(ctx, io.NewSectionReader(a, 0, f.recorded.Size), b.Reader())
	if err != nil {
		return err
	}

	f.Word = wordOf[result.Verdict]
	f.Reason = cmp.Or(result.Reason, "only timestamps or formatting differ")
	if f.Word == Different && IsCompiled(a) && IsCompiled(b) {
		f.Reason += "; a compiled file can contain the time or the directory of its build"
	}
	f.Relative = result.Relative
	f.gap = result.Largest
	if f.gap.Exceeds(samedata.Gap{}) {
		f.Largest = f.gap.String()
	}
	return nil
}
