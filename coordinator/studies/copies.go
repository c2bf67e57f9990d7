package studies

import (
	"errors"
	"maps"
	"path"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/projectfiles"
	"consort/coordinator/state"
	"consort/shared/filelist"
	"consort/shared/script"
)

// A result has lost its origin if a user has copied it, has uploaded it for a published code, or has used an older client.
// It is not followed by its content, because many jobs can have written the same bytes. The user gets a warning.

// maxSent is how many of the files that users have sent are looked for among the results.
const maxSent = 20_000

// sentFile is an upload, or a file without a link that a script has read.
type sentFile struct {
	name      string
	stored    string // its path in a project; empty for an upload
	size      int64
	isMaybe   bool   // it may not have been read
	job       string // that has received it
	createdUs int64  // of that job
}

func (w *Study) noteSent(r *record, content filelist.Entry, f sentFile) {
	if content.Size == 0 || f.name == "" || len(w.sent) >= maxSent {
		return
	}
	known, isKnown := w.sent[content.SHA256]
	if isKnown && (f.isMaybe || f.stored == "" && known.stored != "") {
		return
	}

	if !isKnown {
		w.memoryOfFiles += fileMemory + len(f.name)
	}
	f.size = content.Size
	f.job = r.ID
	f.createdUs = r.job.CreatedUs
	w.sent[strings.Clone(content.SHA256)] = f
}

func (w *Study) noteUnlinked(r *record, f *projectfiles.File) {
	w.noteSent(r, f.Entry, sentFile{name: f.Name(), stored: f.Path, isMaybe: f.Access == script.MaybeRead})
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
		for _, f := range append(list, filelist.Entry{Path: in.FileName, SHA256: in.Sha256, Size: in.Size}) {
			if !w.linked[f.SHA256] { // the files of a row are uploads, too
				w.noteSent(r, f, sentFile{name: strings.Clone(f.Path)})
			}
		}
	}
	return nil
}

// makerOf returns the first job that has made a content, unless the study has one. It may be nil. Of a content that
// occurs often, it compares only some of the jobs.
func (w *Study) makerOf(v *state.View, sha string) (maker *state.Job, _ error) {
	const most = 20
	found, _, err := v.Occurrences(sha, nil, most)
	for _, o := range found {
		if o.Epoch == 0 || w.readable(v, w.caller, o.Job) != nil {
			continue
		}
		switch j, err := v.Job(o.Job); {
		case err != nil:
			return nil, err
		case j.EndedUs > w.sent[sha].createdUs:
		case w.stepBy[j.Id] != nil:
			return nil, nil
		case w.Guard.Allow(w.caller, auth.FindJob, auth.Job(j)) != nil:
		case maker == nil || j.EndedUs < maker.EndedUs:
			maker = j
		}
	}
	return maker, err
}

// eachWritten visits the files among the results of a job.
func eachWritten(v *state.View, id string, visit func(*command.File)) error {
	j, err := v.JobOrDeleted(id)
	if err != nil {
		return err
	}
	for part, err := range v.ManifestParts(id, j.ResultsEpoch, 0) {
		if err != nil {
			return err
		}
		for _, f := range part.Files {
			visit(f)
		}
	}
	return nil
}

// forgetRewritten leaves out the files that a job has written again without being seen to read them, such as the figure
// of the script's last run.
func (w *Study) forgetRewritten(v *state.View) error {
	byJob := map[string]map[string]string{} // contents by their paths
	for sha, f := range w.sent {
		if !f.isMaybe {
			continue
		}
		if byJob[f.job] == nil {
			byJob[f.job] = map[string]string{}
		}
		byJob[f.job][f.stored] = sha
	}

	for job, contents := range byJob {
		if err := eachWritten(v, job, func(f *command.File) { delete(w.sent, contents[f.Path]) }); err != nil {
			return err
		}
	}
	return nil
}

// copies are files with the content of one job's results.
type copies struct {
	maker *state.Job
	files map[string]sentFile // by SHA-256
}

func (w *Study) findCopies(v *state.View) (map[string]copies, error) {
	if err := w.forgetRewritten(v); err != nil {
		return nil, err
	}

	byMaker := map[string]copies{}
	for sha, f := range w.sent {
		maker, err := w.makerOf(v, sha)
		if err != nil {
			return nil, err
		}
		if maker == nil {
			continue
		}
		if byMaker[maker.Id].maker == nil {
			byMaker[maker.Id] = copies{maker, map[string]sentFile{}}
		}
		byMaker[maker.Id].files[sha] = f
	}
	return byMaker, nil
}

// isMissingStep reports whether a file of a project also has the name of the result, or is what the job has printed.
// It first removes the files that their maker has only passed on.
func (w *Study) isMissingStep(v *state.View, c copies) (isMissing bool, err error) {
	if w.Jobs.ReadsSources(w.caller, c.maker) {
		_, err = w.Jobs.Projects().Select(v, c.maker, func(received filelist.Entry, access script.Access) bool {
			if access == script.Read {
				delete(c.files, received.SHA256)
			}
			return false
		})
	}
	if err != nil {
		return false, err
	}

	a, err := v.Attempt(c.maker.Id, c.maker.Epoch)
	if err != nil && !errors.Is(err, state.ErrNotFound) { // a job that has reused results has no attempt
		return false, err
	}
	for _, log := range a.GetFacts().GetLogs() { // as after "consort run fit.py >best.txt"
		if f := c.files[log.Sha256]; f.stored != "" && !f.isMaybe && script.IsDistinctive(f.size) {
			isMissing = true
		}
	}

	err = eachWritten(v, c.maker.Id, func(written *command.File) {
		if path.Base(c.files[written.Sha256].stored) == path.Base(written.Path) {
			isMissing = true
		}
	})
	return isMissing, err
}

func (w *Study) warnOfCopies(v *state.View) error {
	byMaker, err := w.findCopies(v)
	if err != nil {
		return err
	}
	w.sent = nil

	bySource := map[string]names{}
	isGap := map[string]bool{}
	for _, c := range byMaker {
		source := "job " + c.maker.Id
		if sweep, err := v.Sweep(c.maker.Sweep); err == nil && w.Guard.Allow(w.caller, auth.ReadJob, auth.Sweep(sweep)) == nil {
			source = "sweep " + sweep.Name
		}
		isMissing, err := w.isMissingStep(v, c)
		if err != nil {
			return err
		}
		isGap[source] = isGap[source] || isMissing
		for _, f := range c.files {
			if isMissing || script.IsDistinctive(f.size) || f.stored == "" {
				addName(bySource, source, f.name)
			}
		}
	}

	const text = "the provenance stops at files that are copies of results of %s. The steps that produced these " +
		"files are not included, because the copies were uploaded without their origin: %s"
	for _, source := range slices.Sorted(maps.Keys(bySource)) {
		files := bySource[source].text(shownNames)
		if isGap[source] {
			w.addGap("a step is missing: "+text, source, files)
		} else {
			w.warn(text, source, files)
		}
	}
	return nil
}
