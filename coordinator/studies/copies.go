package studies

import (
	"maps"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/study"
)

// A file that a user has fetched and sent again has lost its origin. It is not followed by its content, because the
// folder of a script also has files that the script has never read. The user gets a warning.

// maxSent is how many of the files that users have sent are looked for among the results.
const maxSent = 20_000

// sentFile is an upload, or a file in the folder of a script.
type sentFile struct {
	path, code string
	createdUs  int64 // of the job that has got it
}

func (w *Study) noteSent(r *record, files ...filelist.Entry) {
	for _, f := range files {
		if f.Size > 0 && f.Path != "" && len(w.sent) < maxSent {
			if _, isKnown := w.sent[f.SHA256]; !isKnown {
				w.memoryOfFiles += fileMemory + len(f.Path)
			}
			w.sent[strings.Clone(f.SHA256)] = sentFile{strings.Clone(f.Path), r.code.Name, r.job.CreatedUs}
		}
	}
}

func (w *Study) noteUploads(r *record, reserve reserveFunc) error {
	for _, in := range r.job.Spec.Inputs {
		if _, isKnown := w.sent[in.Sha256]; isKnown || in.Source != command.Input_UPLOAD || len(w.sent) >= maxSent {
			continue
		}
		if err := reserve(int(filelist.Memory(in.Folder.GetListSize()))); err != nil {
			return err
		}
		list, err := w.listOf(r.job, in)
		if err != nil {
			return err
		}
		w.noteSent(r, append(list, filelist.Entry{Path: in.FileName, SHA256: in.Sha256, Size: in.Size})...)
	}
	return nil
}

// makerOf returns the first job of another code that has made a content, unless the study has one. It may be nil.
// Of a content that occurs often, it compares only some of the jobs.
func (w *Study) makerOf(v *state.View, sha string) (maker *state.Job, _ error) {
	const most = 20
	found, _, err := v.Occurrences(sha, nil, most)
	for _, o := range found {
		if o.Epoch == 0 || w.readable(v, w.caller, o.Job) != nil {
			continue
		}
		j, err := v.Job(o.Job)
		switch f := w.sent[sha]; {
		case err != nil:
			return nil, err
		case j.Definition == f.code || j.EndedUs > f.createdUs:
		case w.stepBy[j.Id] != nil:
			return nil, nil
		case maker == nil || j.EndedUs < maker.EndedUs:
			maker = j
		}
	}
	return maker, err
}

func (w *Study) warnOfCopies(v *state.View) error {
	counts, examples := map[string]int{}, map[string]string{}
	for _, sha := range slices.Sorted(maps.Keys(w.sent)) {
		j, err := w.makerOf(v, sha)
		if err != nil {
			return err
		} else if j == nil {
			continue
		}
		source := definition.ResultScheme + j.Id
		if sweep, err := v.Sweep(j.Sweep); err == nil && w.Guard.Allow(w.caller, auth.ReadJob, auth.Sweep(sweep)) == nil {
			source = definition.SweepScheme + sweep.Name
		}
		counts[source], examples[source] = counts[source]+1, w.sent[sha].path
	}
	for _, source := range slices.Sorted(maps.Keys(counts)) {
		w.warn("the record ends at copies of results (%s, such as %s). To include what has made them, run the later "+
			"job with %s/RESULT in their place", study.Count(counts[source], "file"), examples[source], source)
	}
	w.sent = nil
	return nil
}
