package provenance

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/meter"
	"consort/shared/prov"
	"consort/shared/uws"
)

// Report is the result of Verify.
type Report struct {
	Job    string
	OK     bool // all checks succeeded
	Checks []Check
}

// Check is one line of a Report.
type Check struct {
	What   string // what was checked, such as "attempt 1: signature"
	OK     bool
	Detail string
	Remark bool // not a check but information, such as a retraction
}

func (r *Report) add(what string, ok bool, detail string) {
	r.Checks = append(r.Checks, Check{What: what, OK: ok, Detail: detail})
}

func (r *Report) addRemark(what, detail string) {
	r.Checks = append(r.Checks, Check{What: what, OK: true, Detail: detail, Remark: true})
}

// evidence is everything that Verify reads from the state.
type evidence struct {
	*storedJob
	cluster     string
	unhashed    []string              // the roles of inputs with FileInfo.Unhashed
	parts       []*state.ManifestPart // of the committed attempt
	fragments   []*siteFragment
	retractions []retractionNote
	private     *jobs.Private // the outputs that the caller may not know
	hidesLog    func(*state.Attempt, *command.LogFile) bool
	hidden      map[string]bool // the entities of the inputs that the caller may not know
	request     string          // see siteapi.Lease.RequestHash
}

// retractionNote is a remark about a retracted file.
type retractionNote struct{ what, text string }

// Verify checks the evidence for a job. It reads all files of the job, and compares their hashes with the state. It
// also checks what sites signed, see verify_fragments.go.
func (s *Service) Verify(ctx context.Context, p auth.Principal, job string) (*Report, error) {
	manifest := meter.NewHold(ctx)
	defer manifest.Release()
	if err := s.countManifest(ctx, p, job, manifest); err != nil {
		return nil, err
	}
	var e *evidence
	err := s.view(ctx, func(v *state.View) error {
		t, err := s.findJob(v, p, "job", job)
		if err != nil {
			return err
		}
		e, err = s.readEvidence(v, p, t.name)
		return err
	})
	if err != nil {
		return nil, err
	}

	r := &Report{Job: e.job.Id}
	if e.job.RanElsewhere() {
		r.addRemark("origin", "the job was imported from another system, so no site has signed it")
	}
	e.checkFragments(r)
	e.checkResults(r)
	if err := s.checkFiles(ctx, r, e, manifest); err != nil {
		return nil, err
	}
	if err := s.checkProject(ctx, p, r, e.job); err != nil {
		return nil, err
	}
	for _, input := range e.unhashed {
		r.addRemark("input "+input, "not verified: it is a directory that was read at the site, and was not hashed")
	}
	for _, n := range e.retractions {
		r.addRemark(n.what, n.text)
	}

	r.OK = true
	for _, c := range r.Checks {
		r.OK = r.OK && c.OK
	}
	return r, nil
}

// countManifest adds to a hold what Verify needs for the manifest of a job.
func (s *Service) countManifest(ctx context.Context, p auth.Principal, job string, hold *meter.Hold) error {
	const fileMemory = 500 // in all its forms, without its path
	bytes := 0
	err := s.view(ctx, func(v *state.View) error {
		t, err := s.findJob(v, p, "job", job)
		if err != nil {
			return err
		}
		j, err := v.Job(t.name)
		if err != nil {
			return nil // readEvidence decides what that means
		}
		for part, err := range v.ManifestParts(j.Id, j.ResultsEpoch, 0) {
			if err != nil {
				return err
			}
			for _, f := range part.Files {
				bytes += fileMemory + len(f.Path)
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	return hold.Add(bytes)
}

// findJob is findTarget for the id of a job.
func (s *Service) findJob(v *state.View, p auth.Principal, parameter, id string) (target, error) {
	t, err := s.findTarget(v, p, id)
	if err == nil && t.kind != jobNode {
		err = &InvalidError{Parameter: parameter, Value: id, Problem: "is not a job"}
	}
	return t, err
}

func (s *Service) readEvidence(v *state.View, p auth.Principal, id string) (*evidence, error) {
	// The checks need the hashes of all inputs. The report has only those that p may know.
	stored, err := s.readStoredJob(v, auth.Principal{Unrestricted: true}, id)
	if err != nil {
		return nil, err
	}
	inputs, err := s.readableInputs(v, p, stored.job.Job)
	if err != nil {
		return nil, err
	}
	e := &evidence{storedJob: stored, hidden: map[string]bool{}}
	e.hidesLog = func(a *state.Attempt, l *command.LogFile) bool { return s.cfg.Jobs.HidesLog(p, stored.job.Job, a, l) }
	if e.private, err = s.cfg.Jobs.PrivateFor(v, p, stored.job.Job); err != nil {
		return nil, err
	}
	e.cluster, _ = v.Cluster()
	code, err := v.Definition(stored.job.Job.Definition, stored.job.DefinitionVersion)
	if err != nil {
		return nil, err
	}
	e.request = stored.job.RequestHash(code)
	for _, in := range inputs {
		if in.hidden {
			e.hidden[in.local] = true
		}
		if in.info.Unhashed {
			e.unhashed = append(e.unhashed, in.role)
		}
	}

	if stored.job.Results != nil {
		for part, err := range v.ManifestParts(id, stored.job.ResultsEpoch, 0) {
			if err != nil {
				return nil, err
			}
			e.parts = append(e.parts, part)
		}
	}
	if err := e.findRetractions(v, inputs); err != nil {
		return nil, err
	}

	records, err := v.Fragments(id)
	if err != nil {
		return nil, err
	}
	for _, record := range records {
		fragment, err := readSiteFragment(v, record)
		if err != nil {
			return nil, err
		}
		e.fragments = append(e.fragments, fragment)
	}
	return e, nil
}

// findRetractions finds the retracted inputs and results of the job.
func (e *evidence) findRetractions(v *state.View, inputs []jobInput) error {
	retractions, _, err := v.Retractions(nil, 1)
	if err != nil || len(retractions) == 0 {
		return err
	}

	for _, in := range inputs {
		if in.hidden {
			continue
		}
		if err := e.addRetraction(v, "input "+in.role, in.local); err != nil {
			return err
		}
	}

	if e.job.Results == nil {
		return nil
	}
	for _, o := range e.job.Results.Outputs {
		if err := e.addRetraction(v, "result "+o.Id, prov.ResultID(e.job.Id, o.Id).Local); err != nil {
			return err
		}
	}
	for _, part := range e.parts {
		for _, f := range part.Files {
			member := f.Output + "/" + f.Path
			if err := e.addRetraction(v, "result "+member, prov.ResultID(e.job.Id, member).Local); err != nil {
				return err
			}
		}
	}
	return nil
}

// addRetraction adds a note if a file is retracted.
func (e *evidence) addRetraction(v *state.View, what, entity string) error {
	r, err := currentRetraction(v, entity)
	if r != nil {
		by := cmp.Or(r.By, "anonymous")
		e.retractions = append(e.retractions, retractionNote{
			what, fmt.Sprintf("retracted at %s by %s: %s", r.Time.Format(time.RFC3339), by, r.Reason),
		})
	}
	return err
}

// checkResults compares the results of the job with the manifest of its attempt.
func (e *evidence) checkResults(r *Report) {
	if e.job.Results == nil {
		return
	}
	files := map[string][]*command.File{}
	for _, part := range e.parts {
		for _, f := range part.Files {
			if !f.IsFolder() {
				files[f.Output] = append(files[f.Output], f)
			}
		}
	}

	for _, o := range e.job.Results.Outputs {
		listed := files[o.Id]
		switch {
		case o.Collection:
			r.add(
				"result "+o.Id+": manifest", int64(len(listed)) == int64(o.Files),
				fmt.Sprintf("%d of %d files are in the job's list of output files", len(listed), o.Files),
			)
		case len(listed) != 1:
			r.add("result "+o.Id+": manifest", false, fmt.Sprintf("the job's list of output files has %d files "+
				"for this result instead of one", len(listed)))
		default:
			same := listed[0].Sha256 == o.Sha256 && listed[0].Size == o.Size
			r.add(
				"result "+o.Id+": manifest", same,
				choose(same, "SHA-256 "+o.Sha256, "the job's list of output files has the SHA-256 "+
					listed[0].Sha256),
			)
		}
	}
}

// choose returns the detail of a check: good if it succeeded, otherwise bad.
func choose(ok bool, good, bad string) string {
	if ok {
		return good
	}
	return bad
}

// storedFile is a file that the content store should have.
type storedFile struct {
	what, sha string
	hidden    bool // the caller may not know the hash
}

// checkFiles compares the content of all files of the job with their hashes. It drops the manifest and its hold.
func (s *Service) checkFiles(ctx context.Context, r *Report, e *evidence, manifest *meter.Hold) error {
	if uws.Phase(e.job.Phase) == uws.Archived {
		r.add("files", true, "the files were deleted at the end of their retention; their hashes are kept")
		return nil
	}

	var files []storedFile
	for _, in := range e.job.Spec.Inputs {
		unsent, err := s.cfg.Jobs.UnsentIn(e.job, in)
		if err != nil {
			return err
		}
		if len(unsent) > 0 && in.Folder == nil {
			r.addUnsent("input "+in.Name, unsent[0].Stay)
		} else if in.Sha256 != "" && in.Source != command.Input_URL {
			files = append(files, storedFile{"input " + in.Name, in.Sha256, e.hidden[inputEntity(in, in.Sha256)]})
		}
	}
	for _, a := range e.attempts {
		for _, l := range a.GetFacts().GetLogs() {
			isHidden := e.hidesLog(a, l)
			files = append(files, storedFile{fmt.Sprintf("attempt %d: %s", a.Epoch, l.Name), l.Sha256, isHidden})
		}
	}

	for _, l := range e.job.Spec.FormerLogs {
		files = append(files, storedFile{what: "imported " + l.Name, sha: l.Sha256, hidden: e.hidesLog(nil, l)})
	}

	members := map[string][]storedFile{}
	for _, part := range e.parts {
		for _, f := range part.Files {
			if !f.IsFolder() && !e.private.Has(f) {
				members[f.Output] = append(members[f.Output], storedFile{what: f.Path, sha: f.Sha256})
			}
		}
	}

	for _, f := range files {
		problem, err := s.checkContent(ctx, f.sha)
		if err != nil {
			return err
		}
		good := choose(f.hidden, "unchanged", "SHA-256 "+f.sha)
		r.add(f.what+": content", problem == "", choose(problem == "", good, problem))
	}
	var results Report
	if e.job.Results != nil {
		for _, o := range e.private.Shared(e.job.Results).Outputs {
			if err := s.checkResultFiles(ctx, &results, "result "+o.Id, o, members[o.Id]); err != nil {
				return err
			}
		}
	}

	e.parts = nil // the largest manifest and the largest folder do not fit together
	manifest.Release()
	err := s.checkFolderInputs(ctx, r, e)
	r.Checks = append(r.Checks, results.Checks...)
	return err
}

// checkFolderInputs checks the files of the inputs that are folders.
func (s *Service) checkFolderInputs(ctx context.Context, r *Report, e *evidence) error {
	for _, in := range e.job.Spec.Inputs {
		if in.Folder == nil || e.hidden[inputEntity(in, in.Sha256)] {
			continue
		}
		what := "the files of input " + in.Name
		if unsent, err := s.cfg.Jobs.UnsentIn(e.job, in); err != nil {
			return err
		} else if len(unsent) > 0 {
			r.addUnsent(what, unsent[0].Stay)
			continue
		}
		if err := s.checkFolderInput(ctx, r, what, e, in); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) checkFolderInput(ctx context.Context, r *Report, what string, e *evidence, in *command.Input) error {
	defer meter.From(ctx).Scope()()
	list, err := s.cfg.Jobs.FolderOf(ctx, e.job, in)
	if meter.Stopped(err) {
		return err
	}
	if err != nil {
		r.add(what+": content", false, "the list of these files cannot be read")
		return nil
	}
	files := make([]storedFile, 0, list.Files())
	for _, f := range list {
		if f.SHA256 != "" {
			files = append(files, storedFile{what: f.Path, sha: f.SHA256})
		}
	}
	return s.checkResultFiles(ctx, r, what, &command.Output{Collection: true}, files)
}

// maxNamedFiles limits how many damaged files of a collection are named.
const maxNamedFiles = 10

// checkResultFiles compares the content of all files of a result with their hashes.
func (s *Service) checkResultFiles(
	ctx context.Context, r *Report, what string, o *command.Output, files []storedFile,
) error {
	if o.Stay.IsUnsent() {
		r.addUnsent(what, o.Stay)
		return nil
	}
	if !o.Collection {
		files = []storedFile{{what: o.FileName, sha: o.Sha256}}
	}

	var bad []string
	count := 0
	for _, f := range files {
		problem, err := s.checkContent(ctx, f.sha)
		if err != nil {
			return err
		}
		if problem == "" {
			continue
		}
		if count++; count <= maxNamedFiles {
			bad = append(bad, f.what+": "+problem)
		}
	}

	switch {
	case count > 0:
		r.add(
			what+": content", false,
			fmt.Sprintf("%d of %d files: %s", count, len(files), strings.Join(bad, "; ")),
		)
	case o.Collection:
		r.add(what+": content", true, fmt.Sprintf("%d files", len(files)))
	default:
		r.add(what+": content", true, "SHA-256 "+o.Sha256)
	}
	return nil
}

// addUnsent adds the check of content that the coordinators do not have. It fails if the site has none either.
func (r *Report) addUnsent(what string, stay *command.Stay) {
	r.add(what+": content", !stay.IsGone(), "not read: the result "+stay.Text())
}

// checkContent reads a stored file when it is its turn, and returns what is wrong with it, or "".
func (s *Service) checkContent(ctx context.Context, sha string) (string, error) {
	select {
	case s.verifying <- struct{}{}:
		defer func() { <-s.verifying }()
	case <-ctx.Done():
		return "", ctx.Err()
	}
	err := s.cfg.Files.Verify(ctx, sha)
	switch {
	case err == nil:
		return "", nil
	case ctx.Err() != nil:
		return "", ctx.Err()
	case errors.Is(err, content.ErrCorrupt):
		return "the content has changed", nil
	case errors.Is(err, content.ErrNotFound):
		return "the file is missing", nil
	}
	return "", fmt.Errorf("read %s again: %w", sha, err)
}
