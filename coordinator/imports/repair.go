package imports

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// This file completes a job that an earlier import has left incomplete. The job keeps each of its own files, also if
// the other system has deleted that file since, and each file keeps its identifier in provenance.

// heldJob is what the server has of an imported job. The zero value has nothing.
type heldJob struct {
	job        *state.Job
	inputs     []*command.Input
	spares     []*command.Input
	formerLogs []*command.LogFile
	aliases    []*command.FormerAlias
	results    map[string][]*command.File // by their paths, also those that are gone
	isSingle   map[string]bool            // outputs that are no collections
	partHashes [][]byte
}

func readHeld(v *state.View, j *state.Job) (*heldJob, error) {
	spec, err := v.Spec(j.Id)
	if err != nil {
		return nil, err
	}
	isValues := func(in *command.Input) bool { return in.Source == command.Input_PARAMETERS }
	h := &heldJob{
		job: j, inputs: slices.DeleteFunc(spec.Inputs, isValues), spares: spec.FormerSpares, formerLogs: spec.FormerLogs,
		aliases: spec.FormerAliases, results: map[string][]*command.File{}, isSingle: map[string]bool{},
	}

	results, err := v.Results(j.Id)
	if errors.Is(err, state.ErrNotFound) {
		return h, nil
	}
	if err != nil {
		return nil, err
	}
	for _, o := range results.Recorded() {
		h.isSingle[o.Id] = !o.Collection
	}
	for part, err := range v.ManifestParts(j.Id, j.ResultsEpoch, 0) {
		if err != nil {
			return nil, err
		}
		h.partHashes = append(h.partHashes, command.PartHash(part.Files))
		for _, f := range slices.Concat(part.Gone, part.Files) {
			h.results[f.Path] = withFile(h.results[f.Path], f)
		}
	}
	return h, nil
}

// withFile adds a file to those with its path. It replaces the record that the file of its output was gone.
func withFile(files []*command.File, f *command.File) []*command.File {
	isSame := func(other *command.File) bool { return isGone(other) && other.Output == f.Output }
	return append(slices.DeleteFunc(slices.Clone(files), isSame), f)
}

// readRepaired returns what the job with an id has, if an import of it is a repair. Otherwise the result is empty.
func (s *Service) readRepaired(id string) (*heldJob, error) {
	held := new(heldJob)
	if id == "" {
		return held, nil
	}
	err := s.cfg.State.View(func(v *state.View) error {
		j, err := v.JobOrDeleted(id)
		if err != nil || !j.IsRepairable() {
			return err
		}
		held, err = readHeld(v, j)
		return err
	})
	return held, err
}

// compare changes the outcome for a job that would be kept, if the job lacks something of its outline.
func compare(v *state.View, j *state.Job, outline userapi.ImportOutline, outcome *userapi.ImportOutcome) error {
	held, err := readHeld(v, j)
	if err != nil {
		return err
	}

	var lacking []string
	unmatched := slices.Clone(held.inputs)
	for _, f := range outline.Inputs {
		given := outlinedInput(f)
		if f.URL != "" && f.SHA256 == "" && !given.Gone { // it is no file of the other system
			continue
		}
		if !held.hasBundle() && lacksInput(v, j, takeInput(&unmatched, given), given) {
			lacking = append(lacking, cmp.Or(f.FileName, f.FormerID, f.Name))
		}
	}
	hasWrongInput := len(outline.Inputs) > 0 && !held.hasBundle() && slices.ContainsFunc(unmatched, isNoURL)
	others := slices.Concat(unmatched, held.spares)
	for _, f := range outline.Spares {
		if takeInput(&others, outlinedInput(f)) == nil {
			lacking = append(lacking, f.FileName)
		}
	}
	for _, f := range outline.Results {
		if held.lacksResult(f) {
			lacking = append(lacking, f.FileName)
		}
	}
	for _, f := range outline.Logs {
		if !held.hasLog(f.Name) {
			lacking = append(lacking, f.Name)
		}
	}

	hasRoom := len(held.aliases) < command.MaxFormerAliases
	lacksAlias := hasRoom && held.newAliases(slices.Concat(outline.Inputs, outline.Spares, outline.Results)) != nil
	if j.IsRepairable() && (len(lacking) > 0 || lacksAlias || hasWrongInput) {
		outcome.Outcome = userapi.ImportReplaced
	} else {
		outcome.Lacks = lacking
	}
	return nil
}

// isNoURL reports whether an input is one that an outline would have.
func isNoURL(in *command.Input) bool { return in.Source != command.Input_URL }

// takeInput removes the input from a list that is the same file as a given one, and returns it. It is nil if there is none.
func takeInput(list *[]*command.Input, given *command.Input) *command.Input {
	hasSameID := func(in *command.Input) bool { return in.FormerId != "" && in.FormerId == given.FormerId }
	hasSameName := func(in *command.Input) bool { return in.FormerId == "" && in.FileName == given.FileName }
	i := slices.IndexFunc(*list, hasSameID)
	if i < 0 {
		i = slices.IndexFunc(*list, hasSameName)
	}
	if i < 0 {
		return nil
	}
	found := (*list)[i]
	*list = slices.Delete(*list, i, i+1)
	return found
}

// lacksInput reports whether the input of a job lacks its record, its file, or the link to the job that made it.
// It also does if the job has a file that must be withheld.
func lacksInput(v *state.View, j *state.Job, held, given *command.Input) bool {
	switch {
	case held == nil, held.Gone && !given.Gone, !held.Gone && given.Withheld:
		return true
	case held.Source != command.Input_UPLOAD, held.FormerId == "", given.FormerMaker == "", !j.IsRepairable():
		return false
	}
	former, err := v.FormerJob(given.FormerMaker)
	if err != nil { // the same import may bring that job
		return true
	}
	maker, err := v.JobOrDeleted(former.Job)
	if err != nil || maker.Deleted || maker.Id == j.Id {
		return false
	}
	first, holder, err := v.FormerFile(held.FormerId)
	isSameUpload := err == nil && holder.Id != j.Id && first.Source == command.Input_UPLOAD && first.Upload == held.Upload
	return !isSameUpload
}

// hasBundle reports whether bundleInputs has put inputs of the job into a folder. Its inputs then stay as they are.
func (h *heldJob) hasBundle() bool {
	return slices.ContainsFunc(h.inputs, func(in *command.Input) bool { return in.Folder != nil })
}

func (h *heldJob) isArchived() bool { return uws.Phase(h.job.GetPhase()) == uws.Archived }

// keepIn returns a job with what a repair does not change: its code and, unless that is ARCHIVED, its phase.
func (h *heldJob) keepIn(given *userapi.ImportedJob) *userapi.ImportedJob {
	if h.job == nil {
		return given
	}
	kept := *given
	kept.Definition = h.job.Definition + "@" + h.job.DefinitionVersion
	kept.Owner = h.job.Owner
	if !h.isArchived() {
		kept.Phase = h.job.Phase
	}
	return &kept
}

// merge returns the inputs and spares of the repaired job. An input that is given replaces the one that the job has,
// whose other uploads become spares. An input that is not given stays.
func (h *heldJob) merge(given, givenSpares []*command.Input) (inputs, spares []*command.Input) {
	unmatched := slices.Clone(h.inputs)
	for _, in := range given {
		held := takeInput(&unmatched, in)
		switch {
		case held == nil:
		case held.Gone && !in.Gone, in.Withheld, h.isArchived(): // the other system decides about the content
			in.Upload = cmp.Or(held.Upload, in.Upload)
		default:
			maker := in.FormerMaker
			in = proto.CloneOf(held)
			in.FormerMaker = maker
		}
		inputs = append(inputs, in)
	}
	if h.hasBundle() {
		inputs, unmatched = h.inputs, nil
	}

	var replaced, kept []*command.Input
	for _, in := range unmatched {
		if slices.ContainsFunc(given, func(other *command.Input) bool { return other.Name == in.Name }) {
			replaced = append(replaced, in)
			continue
		}
		if h.isArchived() && isNoURL(in) {
			in.Sha256, in.Size, in.Gone = "", 0, true
		}
		inputs = append(inputs, in)
	}
	for _, in := range slices.Concat(h.spares, replaced) {
		if in.Source == command.Input_UPLOAD && !in.Gone && !h.isArchived() {
			kept = append(kept, asSpare(in))
		}
	}
	for _, in := range givenSpares {
		spares = append(spares, cmp.Or(takeInput(&kept, in), in))
	}
	return inputs, append(spares, kept...)
}

// lacksResult compares only paths, because an outline has the results under the names of the other system.
func (h *heldJob) lacksResult(f userapi.ImportedFile) bool {
	held := h.results[resultPath(f.FileName)]
	return len(held) == 0 || !f.Gone && slices.ContainsFunc(held, isGone)
}

// outputOfGone returns the output that has recorded a path as gone, or "". If several have, it prefers one.
func (h *heldJob) outputOfGone(path, preferred string) (output string) {
	for _, f := range h.results[path] {
		if isGone(f) && output != preferred {
			output = f.Output
		}
	}
	return output
}

// resultsWith returns the result files after some were added.
func (h *heldJob) resultsWith(added []*command.File) (all []*command.File) {
	isAdded := map[[2]string]bool{}
	for _, f := range added {
		isAdded[[2]string{f.Output, f.Path}] = true
	}
	for _, path := range slices.Sorted(maps.Keys(h.results)) {
		for _, f := range h.results[path] {
			if !isAdded[[2]string{f.Output, f.Path}] {
				all = append(all, f)
			}
		}
	}
	return append(all, added...)
}

// newAliases returns the further ids of some files that the job does not have.
func (h *heldJob) newAliases(files []userapi.ImportedFile) (added []*command.FormerAlias) {
	isKnown := map[string]bool{}
	for _, a := range h.aliases {
		isKnown[a.Id] = true
	}
	for _, f := range files {
		for _, id := range f.OtherFormerIDs {
			if !isKnown[id] && f.FormerID != "" {
				added = append(added, &command.FormerAlias{Id: id, SameAs: f.FormerID})
				isKnown[id] = true
			}
		}
	}
	return added
}

// logs returns the logs whose files the server has.
func (h *heldJob) logs() (kept []*command.LogFile) {
	for _, l := range h.formerLogs {
		if h.job.HasLogs() || state.IsFormerProvenance(l) {
			kept = append(kept, l)
		}
	}
	return kept
}

func (h *heldJob) hasLog(name string) bool {
	return slices.ContainsFunc(h.logs(), func(l *command.LogFile) bool { return l.Name == name })
}
