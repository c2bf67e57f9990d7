package studies

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/jobs"
	"consort/coordinator/provenance"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/meter"
	"consort/shared/siteapi"
	"consort/shared/study"
	"consort/shared/userapi"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// A plan is read with the rights of a visitor for whom the result is already public. So it cannot differ from what the
// public gets.

// maxCredit is the greatest length in bytes of the author and of the title of a public result.
const maxCredit = 500

// lineMemory is about how many bytes a line of a plan needs in all its forms, besides a multiple of its text.
const lineMemory = 400

type publicPlan struct {
	userapi.PublicPlan
	service        *Service
	owner, visitor auth.Principal
	history        *provenance.History
	projectFiles   map[string]bool   // that an earlier job of the plan lists
	sweeps         map[string]string // by job; "" unless it is a row
}

// PlanPublic returns all that becomes visible if p makes a job public. The result has no URL.
func (s *Service) PlanPublic(
	ctx context.Context, p auth.Principal, id string, r userapi.MakePublic,
) (*userapi.PublicPlan, error) {
	plan, err := s.planPublic(ctx, p, id, r)
	if err != nil {
		return nil, err
	}
	return &plan.PublicPlan, nil
}

func (s *Service) planPublic(ctx context.Context, p auth.Principal, id string, r userapi.MakePublic) (*publicPlan, error) {
	j, err := s.publishable(ctx, p, id)
	if err != nil {
		return nil, err
	}
	result, err := s.plannedResult(j, r)
	if err != nil {
		return nil, err
	}
	view, err := s.viewOfPublic(result)
	if err != nil {
		return nil, err
	}

	plan := &publicPlan{service: s, owner: p, visitor: auth.Visitor(), projectFiles: map[string]bool{}}
	plan.sweeps = map[string]string{}
	plan.Result = *view
	plan.owner.Publishes = true
	if plan.history, err = s.Provenance.OwnHistory(ctx, p, id); err != nil {
		return nil, err
	}
	plan.visitor.Rehearsal = &auth.Rehearsal{Result: result, History: map[string]bool{}}
	for _, job := range plan.history.Jobs {
		plan.visitor.Rehearsal.History[job] = true
	}

	for _, job := range plan.history.Jobs {
		if err := plan.addJob(ctx, job); err != nil {
			return nil, err
		}
	}
	if err := plan.checkNamedFiles(); err != nil {
		return nil, err
	}
	if err := plan.addNotes(j.Owner); err != nil {
		return nil, err
	}
	if err := plan.seal(); err != nil {
		return nil, err
	}
	plan.JobCount = len(plan.Jobs)
	plan.Jobs = joinRows(plan.Jobs, plan.sweeps)
	return plan, nil
}

// publishable returns a job that p can make public.
func (s *Service) publishable(ctx context.Context, p auth.Principal, id string) (*jobs.Job, error) {
	if _, err := s.Jobs.Sharing(ctx, p, id); err != nil {
		return nil, err
	}
	j, err := s.Jobs.Get(ctx, p, "", id)
	if err != nil {
		return nil, err
	}

	switch err := s.Guard.Allow(p, auth.PublishJob, auth.Job(j.Job)); {
	case auth.IsLapsed(err):
		return nil, err
	case err != nil && j.Owner != p.Owner():
		return nil, fmt.Errorf("%w: only the owner of a job can make it public", err)
	case err != nil:
		return nil, fmt.Errorf("%w: none of your groups may make results public; an operator can allow that with: "+
			"consort group set GROUP --public-results", err)
	case uws.Phase(j.Phase) != uws.Completed:
		return nil, fmt.Errorf("%w: job %s is %s, and only a COMPLETED job can be made public", command.ErrIllegalPhase,
			id, j.Phase)
	}
	return j.WithoutKeys(), nil
}

// plannedResult returns the record that a request would lead to.
func (s *Service) plannedResult(j *jobs.Job, r userapi.MakePublic) (*state.PublicResult, error) {
	old := s.Accounts.PublicResult(j.Id)
	title := usertext.Clip(cmp.Or(j.Label, j.Definition.Title, j.Job.Definition), maxCredit)
	result := &state.PublicResult{
		Job: j.Id, PublishedUs: old.GetPublishedUs(), Files: slices.Clone(old.GetFiles()),
		Author: cmp.Or(strings.TrimSpace(r.Author), old.GetAuthor(), s.Accounts.User(j.Owner).GetFullName(), j.Owner),
		Title:  cmp.Or(strings.TrimSpace(r.Title), old.GetTitle(), strings.Join(strings.Fields(title), " ")),
	}
	if err := checkCredit("author", result.Author); err != nil {
		return nil, err
	}
	if err := checkCredit("title", result.Title); err != nil {
		return nil, err
	}

	for _, reference := range r.Files {
		file := strings.TrimPrefix(strings.TrimSpace(reference), definition.ResultScheme)
		result.Files = append(result.Files, strings.TrimSuffix(file, "/"))
	}
	slices.Sort(result.Files)
	result.Files = slices.Compact(result.Files)
	if len(result.Files) > state.MaxPublicFiles {
		return nil, fmt.Errorf("%w: a public result can name at most %d further files; name whole results or "+
			"directories instead", command.ErrInvalid, state.MaxPublicFiles)
	}
	return result, nil
}

func checkCredit(field, text string) error {
	if text == "" || len(text) > maxCredit || strings.ContainsFunc(text, unicode.IsControl) {
		err := fmt.Errorf("%w: the %s must be one line of 1 to %d bytes", command.ErrInvalid, field, maxCredit)
		return &command.FieldError{Field: field, Err: err}
	}
	return nil
}

func (plan *publicPlan) addJob(ctx context.Context, id string) error {
	var seen, own *jobs.Job
	var files []userapi.PublicFile
	var facts []string
	err := plan.service.State.View(func(v *state.View) (err error) {
		if seen, err = plan.service.readJob(v, plan.visitor, id); err != nil {
			return err
		}
		if own, err = plan.service.readJob(v, plan.owner, id); err != nil {
			return err
		}
		if facts, err = factsOfSweep(v, own); err != nil {
			return err
		}
		files, err = outputsOf(v, seen)
		return err
	})
	if err != nil {
		return err
	}
	if err := checkOnServer(seen); err != nil {
		return err
	}

	code := plan.service.Jobs.ShownName(seen.Job.Definition, seen.DefinitionVersion) + " " + seen.DefinitionVersion
	job := userapi.PublicJob{ID: id, Title: "Job " + id, Code: code, Facts: append(facts, factsOf(seen)...)}
	job.Files = slices.Concat(files, uploadsOf(seen), logsOf(seen, own))
	err = plan.service.Provenance.ProjectFiles(ctx, plan.visitor, seen, func(project *provenance.Project) error {
		job.Facts = append(job.Facts, plan.factsOfProject(project)...)
		return nil
	})
	if err != nil {
		return err
	}
	plan.Jobs = append(plan.Jobs, job)
	plan.sweeps[id] = own.Sweep
	return meter.From(ctx).Take(memoryOf(&job))
}

func memoryOf(job *userapi.PublicJob) int {
	text := len(job.Title)
	for _, fact := range job.Facts {
		text += len(fact)
	}
	for _, f := range job.Files {
		text += len(f.Reference)
	}
	return 4*text + lineMemory*(1+len(job.Facts)+len(job.Files))
}

// checkOnServer refuses public results that only a site has, because the site deletes them.
func checkOnServer(seen *jobs.Job) error {
	if uws.Phase(seen.Phase) == uws.Archived {
		return nil
	}
	for _, unsent := range jobs.Unsent(seen.Id, seen.Results.GetOutputs()...) {
		return fmt.Errorf("%w: result %s of job %s %s. A public result must be on the server, where it arrives when you "+
			"download it once", command.ErrIllegalPhase, unsent.Output, seen.Id, unsent.Text())
	}
	return nil
}

// factsOfSweep names the sweep of a row, as the page of the result does.
func factsOfSweep(v *state.View, j *jobs.Job) ([]string, error) {
	if j.Sweep == "" {
		return nil, nil
	}
	sweep, err := v.Sweep(j.Sweep)
	if errors.Is(err, state.ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return []string{"sweep: " + sweep.Name}, nil
}

func factsOf(j *jobs.Job) (facts []string) {
	if j.Row != "" {
		facts = append(facts, "row: "+j.Row)
	}
	if j.Label != "" {
		facts = append(facts, "label: "+j.Label)
	}
	if j.Site != "" {
		facts = append(facts, "site: "+j.Site)
	}
	asked := j.Asked()
	if asked.Command != "" {
		facts = append(facts, "command: "+asked.Command)
	}
	for _, p := range asked.Parameters {
		if !p.Secret {
			facts = append(facts, p.Name+" = "+strings.Join(p.Values, " "))
		}
	}
	for _, in := range asked.Inputs {
		source := cmp.Or(in.FromURL, in.FromSweep, in.FileName, "from a job that stays hidden")
		if in.FromJob != "" {
			source = definition.ResultScheme + in.FromJob + "/" + in.FromResult
		}
		facts = append(facts, "input "+in.Name+": "+source)
	}
	for _, value := range j.Results.GetValues() {
		facts = append(facts, "returned "+value.Name+" = "+value.Returned().Text)
	}
	for _, note := range j.Notes() {
		facts = append(facts, "note: "+note)
	}
	for _, l := range j.Logs() {
		if l.Name == siteapi.LogProvenance {
			facts = append(facts, fmt.Sprintf("PUBLIC in the provenance: all that the code has written into %s (%d bytes); "+
				"read it with consort prov export", siteapi.ProvenanceFile, l.Size))
		}
	}
	return facts
}

// factsOfProject names each file once, because all rows of a sweep read the same files.
func (plan *publicPlan) factsOfProject(project *provenance.Project) (facts []string) {
	if project.Git != nil {
		facts = append(facts, "git commit: "+project.Git.Commit)
	}
	for _, in := range project.Inputs {
		if fact := "read " + in.Role(); !plan.projectFiles[fact] {
			plan.projectFiles[fact] = true
			facts = append(facts, fact)
		}
	}
	return facts
}

func fileOf(j *jobs.Job, name string, size int64, isOpen bool) userapi.PublicFile {
	return userapi.PublicFile{
		Reference: definition.ResultScheme + j.Id + "/" + name, Size: size,
		Public: isOpen && uws.Phase(j.Phase) != uws.Archived,
	}
}

func outputsOf(v *state.View, seen *jobs.Job) (files []userapi.PublicFile, _ error) {
	described := seen.Described()
	if described.Results == nil {
		return nil, nil
	}
	for part, err := range v.ManifestParts(seen.Id, seen.ResultsEpoch, 0) {
		if err != nil {
			return nil, err
		}
		for _, f := range part.Files {
			o := described.Results.Output(f.Output)
			if o == nil || f.IsFolder() || described.Private.Has(f) {
				continue
			}
			name := o.Id
			if o.Collection {
				name += "/" + f.Path
			}
			files = append(files, fileOf(seen, name, f.Size, !seen.Private.Has(f)))
		}
	}
	return files, nil
}

func uploadsOf(seen *jobs.Job) (files []userapi.PublicFile) {
	for _, in := range seen.Spec.Inputs {
		if in.Source == command.Input_UPLOAD {
			files = append(files, fileOf(seen, jobs.InputName(in), in.Size, seen.MayOpen(in)))
		}
	}
	return files
}

func logsOf(seen, own *jobs.Job) (files []userapi.PublicFile) {
	for _, l := range own.Logs() {
		isOpen := slices.ContainsFunc(seen.Logs(), func(open *command.LogFile) bool { return open.Name == l.Name })
		if (l.Name == "stdout" || l.Name == "stderr") && (l.Size > 0 || isOpen) {
			files = append(files, fileOf(seen, l.Name, l.Size, isOpen))
		}
	}
	return files
}

// checkNamedFiles refuses a name that makes nothing public.
func (plan *publicPlan) checkNamedFiles() error {
	byJob := map[string][]userapi.PublicFile{}
	for _, job := range plan.Jobs {
		byJob[job.ID] = job.Files
	}

	for _, named := range plan.Result.Files {
		job, name, _ := strings.Cut(strings.TrimPrefix(named, definition.ResultScheme), "/")
		isMadePublic := func(f userapi.PublicFile) bool { return f.Public && jobs.Covers(named, f.Reference) }
		if name == "" || !slices.ContainsFunc(byJob[job], isMadePublic) {
			err := fmt.Errorf("%w: %.200q is not among the files that the list of this result has, or it has expired; "+
				"give a file as the list names it", command.ErrInvalid, named)
			return &command.FieldError{Field: "files", Err: err}
		}
	}
	return nil
}

func (plan *publicPlan) addNotes(owner string) error {
	hidden := 0
	err := plan.service.State.View(func(v *state.View) error {
		for _, id := range plan.history.Ends {
			err := plan.service.readable(v, auth.Visitor(), id)
			if errors.Is(err, command.ErrNotFound) {
				hidden++
			} else if err != nil {
				return err
			}
		}
		return nil
	})

	plan.Notes = []string{
		"Everybody can also see the provenance of these jobs: your user name " + cmp.Or(owner, "anonymous") + ", times, " +
			"sites and nodes, the descriptions of the codes, and the names, sizes and hashes of the inputs and outputs. " +
			"Secrets stay hidden, and so does each key in a URL that this list does not show. Everybody can read the " +
			"files of a published code that has no access rule.",
		"Jobs with public files do not expire, and stay if your account is removed. None of these jobs can be deleted " +
			"until the result is withdrawn.",
	}
	if hidden > 0 {
		plan.Notes = append(plan.Notes, fmt.Sprintf("The public history is not complete: it ends at %s that other "+
			"people have not made public, or that somebody has deleted.", study.Count(hidden, "job")))
	}
	return err
}

// seal sets the confirmation. It leaves out the citation, which the owner can correct in the request that confirms.
func (plan *publicPlan) seal() error {
	shown := []any{plan.Result.Files, plan.Jobs}
	hash := sha256.New()
	if err := json.NewEncoder(hash).Encode(shown); err != nil {
		return err
	}
	plan.Confirmation = hex.EncodeToString(hash.Sum(nil))
	return nil
}
