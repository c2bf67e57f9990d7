package provenance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/prov"
)

// maxRightsChecks limits for how many jobs or files one request checks whether the caller may read them.
const maxRightsChecks = 1000

// view runs fn in one read transaction, which sees all acknowledged changes.
func (s *Service) view(ctx context.Context, fn func(*state.View) error) error {
	if err := s.cfg.Log.WaitRead(ctx); err != nil {
		return err
	}
	err := s.cfg.State.View(fn)
	switch {
	case errors.Is(err, state.ErrNotFound):
		return ErrNotFound
	case errors.Is(err, state.ErrCursor):
		return &InvalidError{Parameter: "cursor", Problem: err.Error()}
	}
	return err
}

// readsAll reports whether p may read the jobs of all owners.
func (s *Service) readsAll(p auth.Principal) bool {
	return s.cfg.Guard.Allow(p, auth.ListAllJobs, auth.Cluster) == nil
}

// mayRead reports whether p may read a job. A deleted job has no owner any more.
func (s *Service) mayRead(p auth.Principal, j *state.Job) bool {
	return s.cfg.Guard.Allow(p, auth.ReadJob, auth.Job(j)) == nil
}

// mayFind reports whether p may read a job to which an index has led, and not its id.
func (s *Service) mayFind(p auth.Principal, j *state.Job) bool {
	return s.cfg.Guard.Allow(p, auth.FindJob, auth.Job(j)) == nil
}

// mayReadInput reports whether p, who may read a job, may also know a file that this job used. If the job is only shared
// with p, what other jobs made stays hidden.
func (s *Service) mayReadInput(v *state.View, p auth.Principal, j *state.Job, local string) (bool, error) {
	maker, result, made := makerOf(local)
	if made {
		if maker == j.Id {
			return true, nil
		}
		return s.cfg.Jobs.MayReadResult(v, p, j, maker, result)
	}
	if s.cfg.Guard.Allow(p, auth.ReadSources, auth.Job(j)) == nil {
		return true, nil
	}
	spec, err := v.Spec(j.Id)
	for _, in := range spec.GetInputs() {
		if inputEntity(in, in.Sha256) == local {
			return s.cfg.Jobs.MayReadInput(v, p, j, in)
		}
	}
	if errors.Is(err, state.ErrNotFound) {
		return true, nil
	}
	return err == nil, err
}

// readableJob reads a job that exists and that p may read. Otherwise the error is ErrNotFound.
func (s *Service) readableJob(v *state.View, p auth.Principal, id string) (*state.Job, error) {
	j, err := v.Job(id)
	if errors.Is(err, state.ErrNotFound) || err == nil && !s.mayRead(p, j) {
		mayRead := func(renewed auth.Principal) bool { return err == nil && s.mayRead(renewed, j) }
		return nil, s.cfg.Guard.Refuse(p, fmt.Errorf("%w: there is no job %.40q that you may read", ErrNotFound, id), mayRead)
	}
	return j, err
}

// foundJob is readableJob for an id from an index.
func (s *Service) foundJob(v *state.View, p auth.Principal, id string) (*state.Job, error) {
	j, err := s.readableJob(v, p, id)
	if err == nil && !s.mayFind(p, j) {
		return nil, ErrNotFound
	}
	return j, err
}

// foundFile is findIndexedFile for a name from an index.
func (s *Service) foundFile(v *state.View, p auth.Principal, local string) (*readableFile, error) {
	f, err := s.findIndexedFile(v, p, local)
	if err != nil {
		return nil, err
	}
	return f, s.checkFound(v, p, f)
}

// checkFound returns ErrNotFound unless p may learn of a readable file without having its name.
func (s *Service) checkFound(v *state.View, p auth.Principal, f *readableFile) error {
	j, err := v.JobOrDeleted(f.viaJob)
	if err == nil && !s.mayFind(p, j) {
		return ErrNotFound
	}
	return err
}

// findTarget finds the node that an id refers to. If it does not exist or p may not know it, the error is
// ErrNotFound.
func (s *Service) findTarget(v *state.View, p auth.Principal, id string) (target, error) {
	_, authority := v.Cluster()
	t, err := parseID(id, authority)
	if err != nil {
		return s.findFormer(v, p, id, err)
	}
	found, err := s.checkTarget(v, p, t)
	if errors.Is(err, ErrNotFound) && s.isBehindLogin(v, p, t.node) {
		err = needsLogin{err}
	}
	if errors.Is(err, ErrNotFound) && !auth.IsLapsed(err) {
		err = s.cfg.Guard.Refuse(p, err, func(renewed auth.Principal) bool {
			_, err := s.checkTarget(v, renewed, t)
			return err == nil
		})
	}
	return found, err
}

// isBehindLogin reports whether p is a guest, and a node is a job that only users may read, or a result of it.
func (s *Service) isBehindLogin(v *state.View, p auth.Principal, n node) bool {
	id := n.name
	if n.kind == fileNode {
		id, _, _ = makerOf(n.name)
	}
	if !p.Anonymous || !ids.ValidJob(id) {
		return false
	}
	j, err := v.Job(id)
	return err == nil && !j.Deleted && !s.mayRead(p, j)
}

// checkTarget is findTarget for an id that is parsed.
func (s *Service) checkTarget(v *state.View, p auth.Principal, t target) (_ target, err error) {
	switch t.kind {
	case jobNode:
		_, err = s.readableJob(v, p, t.name)
	case fileNode:
		var f *readableFile
		f, err = s.findFile(v, p, t.name)
		if errors.Is(err, ErrNotFound) {
			if f, err = s.findUnusedInput(v, p, t.name); err == nil {
				t.node = node{jobNode, f.viaJob}
			}
		} else if err == nil && t.id != t.qname() { // a retraction of the file
			t.node = node{jobNode, f.viaJob}
		}
	default:
		err = s.checkVisible(v, p, t.node)
	}
	return t, err
}

// checkVisible returns ErrNotFound unless p may know a node that is neither job nor file. The authors of
// a definition are as public as the definition.
func (s *Service) checkVisible(v *state.View, p auth.Principal, n node) (err error) {
	ok := false
	switch n.kind {
	case contentNode:
		ok, err = s.isContentVisible(v, p, n.name)
	case agentNode:
		ok, err = s.isAgentVisible(v, p, n)
	case definitionNode:
		var definitions []*prov.Definition
		definitions, err = s.findDefinitions(v, p, n, nil)
		ok = len(definitions) > 0
	default:
		ok, err = s.hasReadableJob(v, p, n)
	}
	if err == nil && !ok {
		err = fmt.Errorf("%w: nothing that you may read has the id %s", ErrNotFound, n.qname())
	}
	return err
}

// emptyFile is the SHA-256 of a file without content, which reveals nothing.
const emptyFile = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"

func (s *Service) isContentVisible(v *state.View, p auth.Principal, sha string) (bool, error) {
	if sha == emptyFile {
		return true, nil
	}

	found, _, err := s.filesWithContent(v, p, sha, "", 1)
	if err != nil || len(found) > 0 {
		return true, err
	}
	if isPublished, err := v.IsPublishedFile(sha); isPublished || err != nil {
		return true, err
	}
	found, err = s.newUseFinder(v, p, nil).filesWithContent(sha)
	return len(found) > 0, err
}

func (s *Service) isAgentVisible(v *state.View, p auth.Principal, n node) (bool, error) {
	if n == coordinatorAgent {
		return true, nil
	}
	property, values, ok := searchKeyOf(n)
	if !ok {
		definitions, err := s.findDefinitions(v, p, n, nil)
		return len(definitions) > 0, err
	}

	if property == state.BySite {
		if s.cfg.Guard.Allow(p, auth.ReadSites, auth.Cluster) != nil || !s.cfg.Guard.SeesSite(p, values[0]) {
			return false, nil
		}
		_, err := v.Site(values[0])
		if errors.Is(err, state.ErrNotFound) {
			return false, nil
		}
		return err == nil, err
	}

	for j, err := range v.List(state.ListQuery{Owner: values[0], Limit: 1}) {
		if err != nil || s.mayRead(p, j) {
			return true, err
		}
	}
	if ok, err := s.hasReadableJob(v, p, n); ok || err != nil {
		return ok, err
	}
	return s.hasRetracted(v, p, values[0])
}

// hasReadableJob reports whether an agent, a definition or a program has an ended job that p may read.
func (s *Service) hasReadableJob(v *state.View, p auth.Principal, n node) (bool, error) {
	property, values, _ := searchKeyOf(n)
	var cursor []byte
	for read := 0; read < maxRightsChecks; read += readAtOnce {
		found, next, err := v.SearchJobs(property, values, cursor, readAtOnce)
		if err != nil {
			return false, err
		}
		for _, f := range found {
			if _, err := s.readableJob(v, p, f.Job); !errors.Is(err, ErrNotFound) {
				return true, err
			}
		}
		if cursor = next; next == nil {
			break
		}
	}
	return false, nil
}

// hasRetracted reports whether a user retracted a file that p may read.
func (s *Service) hasRetracted(v *state.View, p auth.Principal, user string) (bool, error) {
	var cursor []byte
	for read := 0; read < maxRightsChecks; read += readAtOnce {
		found, next, err := v.Retractions(cursor, readAtOnce)
		if err != nil {
			return false, err
		}
		for _, r := range found {
			if !isRetractionBy(r, user) {
				continue
			}
			if _, err := s.findFile(v, p, r.Entity); !errors.Is(err, ErrNotFound) {
				return true, err
			}
		}
		if cursor = next; next == nil {
			break
		}
	}
	return false, nil
}

// isRetractionBy reports whether a user made or withdrew a retraction of a file.
func isRetractionBy(r *state.Retraction, user string) bool {
	return r.By == user || r.WithdrawnBy == user ||
		slices.ContainsFunc(r.Former, func(f *state.Retraction) bool { return isRetractionBy(f, user) })
}

// coordinatorAgent is the agent of the coordinators, which all jobs have.
var coordinatorAgent = node{agentNode, prov.CoordinatorID().Local}

// readableFile is a file that the caller may read, because of a job that made or used it.
type readableFile struct {
	local  string
	info   FileInfo
	viaJob string
}

// findFile finds a file by the local name of its entity. p may read a file if p may read the job that made it, or a
// job that used it (see mayReadInput).
// Otherwise the error is ErrNotFound.
func (s *Service) findFile(v *state.View, p auth.Principal, local string) (*readableFile, error) {
	f, missing := s.findIndexedFile(v, p, local)
	if !errors.Is(missing, ErrNotFound) {
		return f, missing
	}
	f, err := s.newUseFinder(v, p, nil).file(local)
	if f == nil && err == nil {
		return nil, missing
	}
	return f, err
}

// findIndexedFile is findFile without the slower search among the projects of scripts.
func (s *Service) findIndexedFile(v *state.View, p auth.Principal, local string) (*readableFile, error) {
	if job, result, ok := makerOf(local); ok {
		maker, err := v.Job(job)
		switch {
		case err != nil && !errors.Is(err, state.ErrNotFound):
			return nil, err
		case err == nil && s.mayRead(p, maker):
			info, err := s.resultInfo(v, p, maker, result)
			if err != nil {
				return nil, err
			}
			return &readableFile{local, info, job}, nil
		}
	}

	var cursor []byte
	for read := 0; read < maxRightsChecks; {
		uses, next, err := v.UsesOf(local, cursor, readAtOnce)
		if err != nil {
			return nil, err
		}
		for _, u := range uses {
			read++
			if f, err := s.findInput(v, p, u.Job, local); err != nil || f != nil {
				return f, err
			}
		}
		if cursor = next; next == nil {
			break
		}
	}
	return nil, fmt.Errorf("%w: there is no file %.100q that you may read", ErrNotFound, local)
}

// findInput returns the file if a job used it and p may find the job. Otherwise it returns nil. The name of an upload
// is as secret as the id of the job for which it was sent, so it leads everybody to that job who may read it.
func (s *Service) findInput(v *state.View, p auth.Principal, job, local string) (*readableFile, error) {
	user, err := s.readableJob(v, p, job)
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if !s.mayFind(p, user) {
		if isOwn, err := wasUploadedFor(v, job, local); err != nil || !isOwn {
			return nil, err
		}
	}
	used, err := s.readableInputs(v, p, user)
	for _, in := range used {
		if in.local == local && !in.hidden {
			return &readableFile{local, in.info, job}, nil
		}
	}
	return nil, err
}

// maxNewestJobs is the number of jobs that findUnusedInput reads.
const maxNewestJobs = 100

// findUnusedInput finds a file that only drafts have as input, or that was not fetched yet. Indexes do not have such
// files, so it reads the newest jobs that p may read. The error is ErrNotFound.
func (s *Service) findUnusedInput(v *state.View, p auth.Principal, local string) (*readableFile, error) {
	notFound := fmt.Errorf("%w: there is no file %.100q that you may read", ErrNotFound, local)
	if _, _, made := makerOf(local); made {
		return nil, notFound
	}

	for j, err := range v.List(state.ListQuery{AllOwners: s.readsAll(p), Owner: p.Owner(), Limit: maxNewestJobs}) {
		if err != nil {
			return nil, err
		}
		if f, err := s.findInput(v, p, j.Id, local); err != nil || f != nil {
			return f, err
		}
	}
	return nil, notFound
}

// resultInfo describes a result of a job, a member of a collection, or a log, unless it is private.
func (s *Service) resultInfo(v *state.View, p auth.Principal, job *state.Job, result string) (FileInfo, error) {
	id, path, isMember := strings.Cut(result, "/")
	notFound := fmt.Errorf("%w: job %s has no result %.200q", ErrNotFound, job.Id, result)

	results, err := v.Results(job.Id)
	if err != nil && !errors.Is(err, state.ErrNotFound) {
		return FileInfo{}, err
	}
	if err == nil {
		private, err := s.cfg.Jobs.PrivateFor(v, p, job)
		if err != nil {
			return FileInfo{}, err
		}
		if isMember && private.IsIn(result) {
			return FileInfo{}, notFound
		}
		for _, o := range private.Shared(results).Recorded() {
			if o.Id != id {
				continue
			}
			if isMember {
				return memberInfo(v, job, id, path, notFound)
			}
			return outputInfo(job.Id, o), nil
		}
	}

	if job.Epoch == 0 {
		return FileInfo{}, notFound
	}
	a, err := v.Attempt(job.Id, job.Epoch)
	if err != nil {
		return FileInfo{}, err
	}

	for _, l := range a.GetFacts().GetLogs() {
		if l.Name == result && !s.cfg.Jobs.HidesLog(p, job, a, l) {
			return FileInfo{SHA256: l.Sha256, Size: l.Size, Name: l.Name, Job: job.Id, Result: result}, nil
		}
	}
	return FileInfo{}, notFound
}

func memberInfo(v *state.View, job *state.Job, id, path string, notFound error) (FileInfo, error) {
	info, err := FileInfo{}, notFound
	for part, readErr := range v.ManifestParts(job.Id, job.ResultsEpoch, 0) {
		if readErr != nil {
			return FileInfo{}, readErr
		}
		for _, f := range slices.Concat(part.Files, part.Gone) {
			if f.Output != id || f.Path != path {
				continue
			}
			info, err = FileInfo{
				SHA256: f.Sha256, Size: f.Size, MediaType: f.ContentType, Name: path, Job: job.Id, Result: id + "/" + path,
			}, nil
			if f.Sha256 != "" { // a later part can have a file that was gone
				return info, nil
			}
		}
	}
	return info, err
}

// filesWithContent returns up to limit files with a SHA-256 that p may read, except for one. more means that there
// may be further ones.
func (s *Service) filesWithContent(
	v *state.View, p auth.Principal, sha, except string, limit int,
) (found []*readableFile, more bool, err error) {
	var cursor []byte
	for read := 0; read < maxRightsChecks; {
		page, next, err := v.Occurrences(sha, cursor, limit)
		if err != nil {
			return nil, false, err
		}
		for _, o := range page {
			if read++; o.Entity == except {
				continue
			}
			f, err := s.foundFile(v, p, o.Entity)
			if errors.Is(err, ErrNotFound) {
				continue
			}
			if err != nil {
				return nil, false, err
			}
			if len(found) == limit {
				return found, true, nil
			}
			found = append(found, f)
		}
		if cursor = next; next == nil {
			return found, false, nil
		}
	}
	return found, true, nil
}
