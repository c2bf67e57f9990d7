package state

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/shared/ids"
	"consort/shared/prov"
)

// The records for provenance:
//
//   - An entity is a file: an upload, a file fetched from a URL, a result, a file in a collection, or a log.
//   - An occurrence (OccurrenceRecord) stores that an entity has some content.
//   - A use (tagUse) stores that a job had an entity as input.

// Limits of the search keys of one job, so that a command that ends a job with many values stays within maxKeys. Values
// beyond the limits are not indexed.
const (
	maxSearchText     = 256 // bytes of one text
	maxSearchKeys     = 500
	maxSearchBytes    = 64 << 10
	maxSearchAttempts = 1_000 // newest first
)

// addUse stores that a job used an entity for the input with a name.
func (t *tx) addUse(j *Job, entity, input string) {
	k := keyUse(entity, j)
	old, _ := t.getBytes(k)
	if names := strings.Split(string(old), ","); !slices.Contains(names, input) {
		t.putBytes(k, []byte(strings.TrimPrefix(string(old)+","+input, ",")))
	}
}

// addInputOccurrence stores that an entity used as input has some content, unless another job has stored it.
func (t *tx) addInputOccurrence(j *Job, entity, sha string) {
	if k := keyOccurrence(sha, entity); !t.has(k) {
		t.put(k, &OccurrenceRecord{Kind: OccurrenceRecord_INPUT, Job: j.Id, Entity: entity})
	}
}

// entityOfInput returns the entity of an input that is an upload or a result. It returns "" for files with parameter
// values, which are no entities, and for URLs, whose content is known only when an attempt has fetched them.
func entityOfInput(in *command.Input) string {
	switch {
	case in.Source == command.Input_JOB:
		return prov.ResultID(in.FromJob, in.FromResult).Local
	case in.Source == command.Input_UPLOAD && in.Upload != "", in.Source == command.Input_GATHERED:
		return prov.UploadID(in.Upload).Local
	}
	return ""
}

// indexInputs stores which entities a job uses. It is called when the job leaves PENDING: its inputs cannot change any
// more.
func (t *tx) indexInputs(j *Job, spec *Spec) {
	for _, in := range spec.Inputs {
		entity := entityOfInput(in)
		if entity == "" {
			continue
		}
		t.addUse(j, entity, in.Name)
		if in.Source != command.Input_JOB && !in.Gone {
			t.addInputOccurrence(j, entity, in.Sha256)
		}
	}
}

// fetchedInputs returns the inputs by URL whose content an attempt reported. The transfers of each input name are in
// the order of the inputs.
func fetchedInputs(spec *Spec, f *command.Facts) []*External {
	var fetched []*External
	seen := map[string]int{} // inputs by name
	for _, in := range spec.Inputs {
		n := seen[in.Name]
		seen[in.Name]++
		if in.Source != command.Input_URL {
			continue
		}
		if sha := receivedSHA(f, in.Name, n); sha != "" {
			fetched = append(fetched, &External{Role: in.Name, Entity: prov.ExternalID(in.Url, sha).Local, Sha256: sha})
		}
	}
	return fetched
}

// receivedSHA returns the SHA-256 of the n-th file, counted from 0, that an attempt fetched for the inputs with a name;
// "" if it reported none.
func receivedSHA(f *command.Facts, input string, n int) string {
	for _, transfer := range f.GetTransfers() {
		if transfer.Out || transfer.Name != input {
			continue
		}
		if n == 0 {
			if ids.ValidSHA256(transfer.Sha256) {
				return transfer.Sha256
			}
			return ""
		}
		n--
	}
	return ""
}

// indexAttemptEnd stores the content of the URLs that an ended attempt fetched, and of its logs, except empty ones.
func (t *tx) indexAttemptEnd(j *Job, a *Attempt) {
	if j.Deleted || a.Facts == nil {
		return
	}
	if len(a.Facts.Transfers) > 0 {
		for _, e := range fetchedInputs(t.spec(j.Id), a.Facts) {
			t.addUse(j, e.Entity, e.Role)
			t.addInputOccurrence(j, e.Entity, e.Sha256)
		}
	}
	for _, l := range a.Facts.Logs {
		if entity := logEntity(j.Id, l); l.Size > 0 {
			t.put(keyOccurrence(l.Sha256, entity),
				&OccurrenceRecord{Kind: OccurrenceRecord_LOG, Job: j.Id, Epoch: a.Epoch, Entity: entity})
		}
	}
}

func logEntity(job string, l *command.LogFile) string { return prov.ResultID(job, l.Name).Local }

// addFileOccurrences stores the content of the files of a staged part. visibleEntity hides them until the commit.
func (t *tx) addFileOccurrences(job string, epoch uint64, part int32, files []*command.File) {
	for _, f := range files {
		if f.IsFolder() {
			continue
		}
		t.put(keyFile(job, f), &OccurrenceRecord{Kind: OccurrenceRecord_FILE, Job: job, Epoch: epoch, Part: part,
			Output: f.Output, Path: f.Path})
	}
}

// keyFile is the key of the occurrence of an output file. When a file is staged, it is not known whether its result is
// a collection, so the key always has the entity name of a member.
func keyFile(job string, f *command.File) key {
	return keyOccurrence(f.Sha256, prov.MemberID(job, f.Output, f.Path).Local)
}

// requestDigestOf returns the RequestDigest of a job that has completed, nil if its results cannot be reused. The facts
// are those of the committed attempt; they have the content of inputs by URL.
func (t *tx) requestDigestOf(j *Job, f *command.Facts) []byte {
	spec := t.spec(j.Id)
	request, _ := RequestDigest(j.Digest, ReceivedInputs(spec, f), spec.Parameters, t.definition(j).Defaults)
	return request
}

// ReceivedInputs returns the inputs of a job, in which those by URL have the SHA-256 that an attempt has received.
func ReceivedInputs(spec *Spec, f *command.Facts) []*command.Input {
	inputs := slices.Clone(spec.Inputs)
	seen := map[string]int{} // inputs by name
	for i, in := range inputs {
		n := seen[in.Name]
		seen[in.Name]++
		if in.Source == command.Input_URL {
			inputs[i] = &command.Input{
				Name: in.Name, Source: in.Source, Url: in.Url, Sha256: receivedSHA(f, in.Name, n), FileName: in.FileName,
				Named: in.Named,
			}
		}
	}
	return inputs
}

// searchKeySet collects the search keys of a job, within the limits.
type searchKeySet struct {
	job   *Job
	keys  []key
	added map[string]bool
	bytes int
}

func (f *searchKeySet) add(kind byte, texts ...string) {
	if slices.ContainsFunc(texts, func(text string) bool { return len(text) > maxSearchText }) {
		return
	}
	k := keySearch(f.job, kind, texts...)
	if f.added[string(k)] || len(f.keys) == maxSearchKeys || f.bytes+len(k) > maxSearchBytes {
		return
	}
	f.added[string(k)] = true
	f.keys = append(f.keys, k)
	f.bytes += len(k)
}

// searchKeys returns the keys by which an ended job can be found, except those in indexKeys. Image and software of an
// attempt are included only when it has ended: until then they may change.
func (t *tx) searchKeys(j *Job) []key {
	f := &searchKeySet{job: j, added: map[string]bool{}}
	for n := range min(j.Epoch, maxSearchAttempts) {
		a := new(Attempt)
		if !t.get(keyAttempt(j.Id, j.Epoch-n), a) {
			continue
		}
		f.add(searchSite, a.Site)
		if a.isOpen() {
			continue
		}
		if image := a.GetFacts().GetImage(); image != "" {
			f.add(searchImage, image)
		}
		for _, s := range a.GetFacts().GetSoftware() {
			f.add(searchSoftware, s.Name, s.Version)
		}
	}
	f.addParameters(t.spec(j.Id), t.definition(j).Defaults)
	return f.keys
}

// addParameters adds the values of parameters, including defaults. If a file has some of the values, defaults are left
// out: the file may replace them.
func (f *searchKeySet) addParameters(spec *Spec, defaults []*command.Parameter) {
	if slices.ContainsFunc(spec.Inputs, func(in *command.Input) bool { return in.Source == command.Input_PARAMETERS }) {
		defaults = nil
	}
	for _, p := range effectiveParameters(spec.Parameters, defaults) {
		if p.Secret {
			continue
		}
		for _, value := range p.Values {
			f.add(searchParameter, f.job.Definition, p.Name, value)
		}
	}
}

// endsJobOrAttempt reports whether a change ends a job, or the attempt that was still open when its job ended.
func endsJobOrAttempt(before, after *Job) bool {
	if !isFinal(after) || after.Deleted {
		return false
	}
	return before == nil || !isFinal(before) || before.AttemptOpen && !after.AttemptOpen
}

// spec returns the spec of a job, an empty one if it was deleted.
func (t *tx) spec(id string) *Spec {
	spec := new(Spec)
	t.get(keySpec(id), spec)
	return spec
}

// definition returns the definition of a job, in the job's version.
func (t *tx) definition(j *Job) *Definition {
	d := new(Definition)
	t.get(keyDefinition(j.Definition, j.DefinitionVersion), d)
	return d
}

// getRecord is the recordReader of a command.
func (t *tx) getRecord(k key, m proto.Message) (bool, error) {
	found := t.get(k, m)
	return found, t.err
}
