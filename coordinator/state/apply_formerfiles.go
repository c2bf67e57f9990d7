package state

import (
	"cmp"
	"fmt"
	"path"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
)

// This file keeps the index from the former ids of files to the imported jobs that have them.

// formerFile returns where a former id leads, or nil.
func (t *tx) formerFile(id string) *FormerFile {
	f := new(FormerFile)
	if id == "" || len(id) > MaxFormerID || !t.get(keyFormerFile(id), f) {
		return nil
	}
	return f
}

// visibleFormerFile returns where a former id leads, if that job has the file. Otherwise both are nil.
func (t *tx) visibleFormerFile(id string) (*FormerFile, *Job) {
	f := t.formerFile(id)
	if f == nil {
		return nil, nil
	}
	j := t.job(f.Job)
	if visible, _ := f.isVisibleIn(j, t.getRecord); !visible { // an error is in t.err
		return nil, nil
	}
	return f, j
}

// addFormerFile lets the former id of a file lead to a job, unless it leads to a file already. For an upload, the part is
// the last one of the job's manifest.
func (t *tx) addFormerFile(f *FormerFile) {
	id := f.File.FormerId
	if id == "" || len(id) > MaxFormerID {
		return
	}
	if first := t.formerFile(id); first.GetJob() == f.Job { // a result comes before an upload
		if first.File.Source == command.Input_JOB && first.File.Sha256 == f.File.Sha256 && first.Part <= f.Part {
			return
		}
	} else if other, _ := t.visibleFormerFile(id); other != nil {
		return
	}
	t.put(keyFormerFile(id), f)
}

func (t *tx) removeFormerFile(job, id string) {
	if t.formerFile(id).GetJob() == job {
		t.delete(keyFormerFile(id))
	}
}

func resultAsInput(job string, f *command.File, isMember bool) *command.Input {
	in := &command.Input{
		Source: command.Input_JOB, FromJob: job, FromResult: f.Output, FileName: path.Base(f.Path), Sha256: f.Sha256,
		Size: f.Size, ContentType: f.ContentType, FormerId: f.FormerId, FormerHash: f.FormerHash,
	}
	if isMember {
		in.FromResult += "/" + f.Path
	}
	return in
}

// findFormerInputs returns the inputs of a job that is imported. Those with the former id of another job's file become
// that file. The notes name the inputs for which that is not possible.
func (t *tx) findFormerInputs(job string, given []*command.Input) (inputs []*command.Input, notes []string) {
	for _, in := range given {
		first, maker := t.visibleFormerFile(in.FormerId)
		if first.GetJob() == job {
			first = nil
		}

		switch {
		case first != nil && (in.Sha256 == first.File.Sha256 || in.Sha256 == "" && isListed(maker)):
			same := proto.CloneOf(first.File)
			same.Name, same.Named = in.Name, in.Named
			if same.Source == command.Input_JOB {
				same.FileName = cmp.Or(in.FileName, same.FileName)
			}
			if same.Source == command.Input_JOB && maker.IsReplaceable() { // its results may change
				same.Source, same.FromJob, same.FromResult, same.Upload = command.Input_UPLOAD, "", "", in.Upload
			}
			in = same
		case first != nil && in.Sha256 != "":
			notes = append(notes, fmt.Sprintf("input %s differs from the file %s of an earlier job, so it counts as an upload",
				in.Name, in.FormerId))
			in = proto.CloneOf(in)
			in.FormerId, in.FormerHash = "", ""
		case in.Source == command.Input_URL:
			in = &command.Input{Name: in.Name, Source: in.Source, Url: in.Url, FileName: in.FileName, Named: in.Named}
		case in.Sha256 == "":
			notes = append(notes, fmt.Sprintf("input %s is left out: no imported job has the file %s", in.Name, in.FormerId))
			continue
		}
		inputs = append(inputs, in)
	}
	return inputs, notes
}

// purgeFormerInputs removes the former ids of a deleted job's uploads, and reports whether all are removed.
func (t *tx) purgeFormerInputs(j *Job, limit int) bool {
	if j.Former == nil {
		return true
	}
	for _, in := range t.spec(j.Id).Inputs {
		if !t.purgeFormerFile(j, in.FormerId, limit) {
			return false
		}
	}
	return true
}

// purgeFormerFile is removeFormerFile. It returns false if the limit does not allow that.
func (t *tx) purgeFormerFile(j *Job, id string, limit int) bool {
	if t.formerFile(id).GetJob() == j.Id && t.keysLeft(limit) < 1 {
		return false
	}
	t.removeFormerFile(j.Id, id)
	return true
}
