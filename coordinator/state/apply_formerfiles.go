package state

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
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
		if f.File.Gone && !first.File.Gone && first.Part <= f.Part { // a file comes before a record of it
			return
		}
	} else if other, _ := t.visibleFormerFile(id); other != nil {
		isBorrowed := other.File.FormerMaker != "" && f.File.FormerMaker == ""
		if !isBorrowed { // a job that has only used the file gives way to the job whose file it is
			return
		}
	}
	t.put(keyFormerFile(id), f)
}

func (t *tx) removeFormerFile(job, id string) {
	if t.formerFile(id).GetJob() == job {
		t.delete(keyFormerFile(id))
	}
}

// updateSpares keeps the uploads that a job has not used for as long as its logs, and lets their former ids lead to them.
func (t *tx) updateSpares(job string, old, spares []*command.Input) {
	isSpare := func(id string) bool {
		f := t.formerFile(id)
		return f.GetJob() == job && f.File.Name == ""
	}
	for _, in := range old {
		t.removeReference(logHolder(job, spareEpoch), in.Sha256)
		if isSpare(in.FormerId) {
			t.removeFormerFile(job, in.FormerId)
		}
	}
	for _, in := range spares {
		t.addReference(logHolder(job, spareEpoch), in.Sha256, in.Size)
		if t.formerFile(in.FormerId).GetJob() != job { // an input or a result comes first
			t.addFormerFile(&FormerFile{Job: job, File: in})
		}
	}
}

// spareEpoch holds the references to spare uploads. No job has so many attempts.
const spareEpoch = 1 << 62

// updateFormerAliases lets the further ids of a job's files lead where their first ids lead.
func (t *tx) updateFormerAliases(job string, old, aliases []*command.FormerAlias) {
	for _, a := range old {
		t.removeFormerFile(job, a.Id)
	}
	for _, a := range aliases {
		if f := t.formerFile(a.SameAs); f.GetJob() == job {
			f.File.FormerId = a.Id
			t.addFormerFile(f)
		}
	}
}

func resultAsInput(job string, f *command.File, isMember bool) *command.Input {
	in := &command.Input{
		Source: command.Input_JOB, FromJob: job, FromResult: f.Output, FileName: path.Base(f.Path), Sha256: f.Sha256,
		Size: f.Size, ContentType: f.ContentType, FormerId: f.FormerId, FormerHash: f.FormerHash, Gone: f.Sha256 == "",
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
		if in.Source == command.Input_JOB { // a repair keeps the links that the job has
			inputs = append(inputs, in)
			continue
		}
		t.indexResultOfMaker(job, in)
		first, maker := t.visibleFormerFile(in.FormerId)
		isOwnFile := in.FormerMaker == "" && in.Sha256 != ""
		if first.GetJob() == job || isOwnFile && first.GetFile().GetFormerMaker() != "" {
			first = nil
		}
		in = proto.CloneOf(in)
		isWithheld := in.Withheld
		in.Withheld = false
		if first != nil && first.File.FormerMaker == "" {
			in.FormerMaker = ""
		}

		switch {
		case first != nil && (first.File.Gone || isWithheld || in.Gone && !isListed(maker)):
			in = sameEntity(in, first.File, maker)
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
			in.FormerId, in.FormerHash = "", ""
		case in.Source == command.Input_URL:
			in = &command.Input{Name: in.Name, Source: in.Source, Url: in.Url, FileName: in.FileName, Named: in.Named}
		case in.Sha256 == "" && !in.Gone:
			notes = append(notes, fmt.Sprintf("input %s is left out: no imported job has the file %s", in.Name, in.FormerId))
			continue
		}
		inputs = append(inputs, in)
	}
	return inputs, notes
}

// sameEntity makes an input the entity of an earlier job's file. The input keeps its own content, or its lack of one.
func sameEntity(in, first *command.Input, maker *Job) *command.Input {
	in.FileName = cmp.Or(in.FileName, first.FileName)
	in.Gone = in.Sha256 == ""
	switch {
	case first.Source == command.Input_UPLOAD:
		in.Upload = first.Upload
	case !maker.IsReplaceable(): // otherwise its results may change
		in.Source, in.FromJob, in.FromResult, in.Upload = command.Input_JOB, first.FromJob, first.FromResult, ""
	}
	return in
}

// indexResultOfMaker lets the former id of an input lead to the job that made the file. It can lead to a job that has
// only used the file, if that job was imported first.
func (t *tx) indexResultOfMaker(job string, in *command.Input) {
	maker, results := new(FormerJob), new(Results)
	if in.FormerMaker == "" || in.FormerId == "" || !t.get(keyFormerJob(in.FormerMaker), maker) || maker.Job == job {
		return
	}
	first, _ := t.visibleFormerFile(in.FormerId)
	if first.GetJob() == maker.Job || t.job(maker.Job).GetDeleted() || !t.get(keyResults(maker.Job), results) {
		return
	}

	isCollection := map[string]bool{}
	for _, o := range results.Recorded() {
		isCollection[o.Id] = o.Collection
	}
	for number := range results.Parts {
		part := new(ManifestPart)
		t.get(keyPart(maker.Job, importedEpoch, number), part)
		for _, f := range slices.Concat(part.Gone, part.Files) {
			if f.FormerId == in.FormerId { // the last one counts, because it may be a file that was gone
				result := resultAsInput(maker.Job, f, isCollection[f.Output])
				t.put(keyFormerFile(in.FormerId), &FormerFile{Job: maker.Job, File: result, Part: number})
			}
		}
	}
}

// findOtherUser returns a job, other than except, that has used an entity and knows its content; "" if there is none.
func (t *tx) findOtherUser(entity, except string) string {
	isGone := func(in *command.Input) bool { return in.Gone && entityOfInput(in) == entity }
	knowsContent := func(id string) bool {
		inputs := t.spec(id).Inputs
		has := func(in *command.Input) bool { return !in.Gone && entityOfInput(in) == entity }
		return !slices.ContainsFunc(inputs, isGone) || slices.ContainsFunc(inputs, has)
	}
	first := t.findOtherJob(prefixUse(entity), except)
	if first == "" || knowsContent(first) {
		return first
	}

	const maxUsers = 1000
	for _, k := range t.storedKeys(prefixUse(entity), maxUsers) {
		if id := string(k[len(k)-ids.JobLen:]); id != except && knowsContent(id) {
			return id
		}
	}
	return ""
}

// contentOfResult returns the SHA-256 of the result from which an input comes. An input that is gone has none of its own.
func (t *tx) contentOfResult(in *command.Input) string {
	results := new(Results)
	if in.Gone && t.get(keyResults(in.FromJob), results) {
		for _, o := range results.Outputs {
			if o.Id == in.FromResult {
				return o.Sha256
			}
		}
	}
	return in.Sha256
}

// purgeFormerInputs removes the former ids of a deleted job's uploads and aliases, and reports whether all are removed.
func (t *tx) purgeFormerInputs(j *Job, limit int) bool {
	if j.Former == nil {
		return true
	}
	spec := t.spec(j.Id)
	for _, in := range slices.Concat(spec.Inputs, spec.FormerSpares) {
		if !t.purgeFormerFile(j, in.FormerId, limit) {
			return false
		}
	}
	for _, a := range spec.FormerAliases {
		if !t.purgeFormerFile(j, a.Id, limit) {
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
