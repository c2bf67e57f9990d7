package jobs

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"google.golang.org/protobuf/proto"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/script"
)

// This file decides what a share or a link does not give: the private files of a job. They are its hidden outputs, and
// the outputs and logs in which the site has found a secret, or whose search has failed or is still to come.

// ErrPrivateLog is returned if a reader cannot open a log.
var ErrPrivateLog = fmt.Errorf("%w: this log is not shared with you", command.ErrNotFound)

var errSecretLog = fmt.Errorf("%w, because it can contain a secret of the job", ErrPrivateLog)

// privateMessage replaces the message of an attempt with a private log, because the message quotes that log.
const privateMessage = "the details can contain a secret of the job, so they are not shared with you"

// privateNote tells a reader that the list of results is not complete.
const privateNote = "some outputs are not shared with you, because they are hidden files or can contain a secret"

// ReadsPrivate reports whether p, who may read a job or sweep, also gets its private files.
func (s *Service) ReadsPrivate(p auth.Principal, o auth.Object) bool {
	return !p.Publishes && s.cfg.Guard.Allow(p, auth.ReadJob, o.Unshared()) == nil
}

// Private has the outputs of a job that a reader does not get. The nil Private has none. It must not be changed.
type Private struct {
	definition   *definition.Definition
	isUnsearched bool
	copies       map[string]bool // see receivedSecrets
	opening      *opening

	names []string               // sorted; RESULT, or RESULT/PATH in a collection
	rest  map[string]*sharedPart // by the id of each result that has private files
	bytes int
}

// sharedPart is what remains of a result.
type sharedPart struct {
	lines, files, size int64
	sha256             string
}

// PrivateFor returns the outputs that p, who may read the job, may not even know. See also withheldFrom.
func (s *Service) PrivateFor(v *state.View, p auth.Principal, j *state.Job) (*Private, error) {
	if j.ResultsEpoch == 0 || s.ReadsPrivate(p, auth.Job(j)) {
		return nil, nil
	}
	return s.privateOf(v, j, nil)
}

// privateOf returns the private outputs of a job, together with those that an opening lacks.
func (s *Service) privateOf(v *state.View, j *state.Job, public *opening) (*Private, error) {
	results, err := v.Results(j.Id)
	if err != nil {
		return nil, ignoreNotFound(err)
	}
	key := fmt.Sprint(j.Id, " ", j.ResultsEpoch, " ", results.Parts)
	for _, o := range results.Outputs {
		key += o.Sha256 // changes when an import repairs the job
	}
	if public != nil {
		key += fmt.Sprintf(" %t %q", public.allResults, public.names)
	}
	if private, isKnown := s.private.get(key); isKnown {
		return private, nil
	}

	private, err := s.readPrivate(v, j, results, public)
	if err == nil {
		s.private.put(key, private)
	}
	return private, err
}

func (s *Service) readPrivate(v *state.View, j *state.Job, results *state.Results, public *opening) (*Private, error) {
	d, err := s.cfg.Definitions.OfJob(j.Definition, j.DefinitionVersion)
	if err != nil {
		return nil, err
	}
	made, err := v.Attempt(j.Id, j.ResultsEpoch)
	if ignoreNotFound(err) != nil { // a job that was reused or imported has no attempt
		return nil, err
	}
	search := made.GetFacts().GetSecrets()

	copies, err := s.receivedSecrets(v, j)
	if err != nil {
		return nil, err
	}

	private := &Private{definition: d, isUnsearched: hasFailed(search), copies: copies, opening: public, bytes: 80 * len(copies)}
	marked, err := private.find(v, j, results)
	if err == nil && marked < search.GetMarked() && !private.isUnsearched { // an upgrade has lost marks
		private = &Private{definition: d, isUnsearched: true}
		_, err = private.find(v, j, results)
	}
	if err != nil || len(private.names) == 0 {
		return nil, err
	}
	return private, private.sumRest(v, j)
}

// hasFailed reports whether a site had secrets to search for, and could not search all files.
func hasFailed(search *command.SecretSearch) bool { return search != nil && len(search.Searched) == 0 }

// find reads which files are private. It returns how many the site has marked.
func (p *Private) find(v *state.View, j *state.Job, results *state.Results) (marked int64, _ error) {
	p.rest = map[string]*sharedPart{}
	for part, err := range v.ManifestParts(j.Id, j.ResultsEpoch, 0) {
		if err != nil {
			return 0, err
		}
		for _, f := range part.Files {
			if f.Secret != "" {
				marked++
			}
			if o := results.Output(f.Output); o != nil && p.Has(f) { // a checkpoint has other files, too
				p.rest[o.Id] = new(sharedPart)
				p.addName(o, f)
			}
		}
	}
	slices.Sort(p.names)
	return marked, nil
}

// sumRest describes what remains of the results. It needs a new hash, because the stored one would confirm a guess.
func (p *Private) sumRest(v *state.View, j *state.Job) error {
	lists := map[string]filelist.List{}
	for part, err := range v.ManifestParts(j.Id, j.ResultsEpoch, 0) {
		if err != nil {
			return err
		}
		for _, f := range part.Files {
			if rest := p.rest[f.Output]; rest != nil && !p.Has(f) {
				rest.add(f)
				lists[f.Output] = append(lists[f.Output], filelist.Entry{Path: f.Path, SHA256: f.Sha256})
			}
		}
	}
	for id, list := range lists {
		p.rest[id].sha256 = list.Hash()
	}
	return nil
}

func (p *Private) addName(o *command.Output, f *command.File) {
	name := o.Id
	if o.Collection {
		name += "/" + f.Path
	}
	p.names = append(p.names, name)
	p.bytes += 16 + len(name)
}

func (part *sharedPart) add(f *command.File) {
	part.lines++
	if !f.IsFolder() {
		part.files++
		part.size += f.Size
	}
}

// Has reports whether a line of the job's manifest is private.
func (p *Private) Has(f *command.File) bool {
	if p == nil {
		return false
	}
	mayHaveSecret := p.isUnsearched || f.Secret != "" || p.copies[f.Sha256]
	return mayHaveSecret || isHiddenOutput(p.definition, f.Path) || !p.opening.hasOutput(f)
}

func isHiddenOutput(d *definition.Definition, stored string) bool {
	if d != nil && d.Script != nil {
		stored = script.ResultPath(d.Script.Directory, stored)
	}
	return filelist.IsHiddenOutput(stored)
}

// IsIn reports whether RESULT or RESULT/PATH is a private file, or contains one.
func (p *Private) IsIn(result string) bool {
	if p == nil {
		return false
	}
	if _, isFile := slices.BinarySearch(p.names, result); isFile {
		return true
	}
	folder := strings.TrimSuffix(result, "/") + "/"
	i, _ := slices.BinarySearch(p.names, folder)
	return i < len(p.names) && strings.HasPrefix(p.names[i], folder)
}

// Shared returns the results without the private files, and without values that come from one.
func (p *Private) Shared(results *state.Results) *state.Results {
	if p == nil {
		return results
	}
	shared := proto.CloneOf(results)
	shared.Outputs = slices.DeleteFunc(shared.Outputs, func(o *command.Output) bool { return p.isAll(o.Id) })
	for _, o := range shared.Outputs {
		if rest := p.rest[o.Id]; rest != nil {
			o.Files, o.Size, o.Sha256 = rest.files, rest.size, rest.sha256
		}
	}
	for id := range p.rest {
		if declared := p.definition.Output(id); declared != nil && declared.Values {
			shared.Values, shared.ValueNotes = nil, nil
		}
	}
	return shared
}

// isAll reports whether nothing remains of a result.
func (p *Private) isAll(id string) bool {
	return p != nil && p.rest[id] != nil && p.rest[id].lines == 0
}

// hidePrivate removes from a reader's own copy of a job what p does not get.
func (s *Service) hidePrivate(v *state.View, p auth.Principal, j *Job) (err error) {
	if s.ReadsPrivate(p, auth.Job(j.Job)) {
		return nil
	}
	j.isShared = true
	j.opening = s.openingFor(p, j.Job)
	j.lacksLogs = j.lacksLogOf(j.Attempt) || j.lacksLogOf(j.ResultsPart)
	j.Attempt = j.SharedAttempt(j.Attempt)
	j.ResultsPart = j.SharedAttempt(j.ResultsPart)
	if j.Results == nil {
		return nil
	}

	if j.Private, err = s.privateOf(v, j.Job, j.opening); err != nil {
		return err
	}
	j.lacksMain = len(j.Results.Outputs) > 0 && j.Private.isAll(j.Results.Outputs[0].Id)
	all := j.Results
	j.Results = j.Private.Shared(all)
	if j.opening == nil {
		return nil
	}
	return s.describe(v, j, all)
}

// MayReadResult is MayReadSource for one RESULT or RESULT/PATH of the source.
func (s *Service) MayReadResult(v *state.View, p auth.Principal, j *state.Job, source, result string) (bool, error) {
	if s.ReadsSources(p, j) {
		return true, nil
	}
	if isReadable, err := s.MayReadSource(v, p, j, source); err != nil || !isReadable {
		return false, err
	}
	maker, err := v.Job(source)
	if err != nil {
		return false, err
	}
	private, err := s.PrivateFor(v, p, maker)
	return err == nil && !private.IsIn(result), err
}

// mayReadGathered reports whether p may know all results that are in a folder or table which j has gathered. For that,
// p must be a reader of the sweep, or its rows must be public.
func (s *Service) mayReadGathered(v *state.View, p auth.Principal, j *state.Job, in *command.Input) (bool, error) {
	sweep, err := v.Sweep(in.Gathering.Sweep)
	if err != nil {
		return false, ignoreNotFound(err)
	}
	readsSweep := s.mayReadSweep(p, sweep)
	hasPublicRows := false

	spec, err := v.Spec(j.Id)
	if err != nil {
		return false, err
	}
	results, err := v.Gathered(j.Id, spec)
	for _, r := range results {
		if r.Upload != in.Upload {
			continue
		}
		maker, err := v.Job(r.FromJob)
		if err != nil { // nobody knows any more what was private
			return false, ignoreNotFound(err)
		}
		hasPublicRows = len(s.cfg.Guard.PublicResults(p, maker)) > 0
		if !hasPublicRows && !readsSweep {
			return false, nil
		}
		if private, err := s.PrivateFor(v, p, maker); err != nil || private.IsIn(r.FromResult) {
			return false, err
		}
	}
	return err == nil && (readsSweep || hasPublicRows), err
}

// checkShared refuses a result with private files as an input: without them, the new job would silently lack files.
func (j *Job) checkShared(declared *definition.Input, result, member string) error {
	if o := j.Output(result); o != nil {
		result = o.Id
	}
	if !j.Private.IsIn(strings.TrimSuffix(result+"/"+member, "/")) {
		return nil
	}
	return invalidInput(declared.Name, "result %s of job %s has files that are not shared with you; select a shared "+
		"file or directory with consort:%[2]s/%[1]s/<path>", result, j.Id)
}

// HidesLog reports whether p, who may read a job, does not get a stored log of an attempt.
func (s *Service) HidesLog(p auth.Principal, j *state.Job, a *state.Attempt, l *command.LogFile) bool {
	reader := &Job{Job: j, isShared: !s.ReadsPrivate(p, auth.Job(j)), opening: s.openingFor(p, j)}
	return reader.hidesLog(a, l)
}

func (j *Job) hidesLog(a *state.Attempt, l *command.LogFile) bool {
	return j.isShared && (isPrivateLog(a, l) || !j.opening.hasLog(j.Job, a, l.Name))
}

func (j *Job) lacksLogOf(a *state.Attempt) bool {
	return slices.ContainsFunc(a.GetFacts().GetLogs(), func(l *command.LogFile) bool { return j.hidesLog(a, l) })
}

// isPrivateLog reports whether a stored log of an attempt can contain a secret.
func isPrivateLog(a *state.Attempt, l *command.LogFile) bool {
	search := a.GetFacts().GetSecrets()
	isMarked := func(f *command.File) bool { return f.Sha256 == l.Sha256 }
	return l.Size > 0 && hasFailed(search) || slices.ContainsFunc(search.GetLogs(), isMarked)
}

func hasPrivateLog(a *state.Attempt) bool {
	return slices.ContainsFunc(a.GetFacts().GetLogs(), func(l *command.LogFile) bool { return isPrivateLog(a, l) })
}

// SharedAttempt returns an attempt of the job as its reader may know it.
func (j *Job) SharedAttempt(a *state.Attempt) *state.Attempt {
	if a == nil || j.opening == nil && !j.lacksLogOf(a) {
		return a
	}
	shared := proto.CloneOf(a)
	if shared.Facts != nil {
		shared.Facts.Logs = slices.DeleteFunc(shared.Facts.Logs, func(l *command.LogFile) bool { return j.hidesLog(a, l) })
	}
	if shared.Message != "" {
		shared.Message = hiddenMessage(j.opening)
	}
	return shared
}

func hiddenMessage(public *opening) string {
	if public != nil {
		return notPublicMessage
	}
	return privateMessage
}

// LacksFiles reports whether the reader lacks some of the job's outputs, or of its newest logs.
func (j *Job) LacksFiles() bool { return j.Private != nil || j.lacksLogs }

// HasPrivate reports whether the reader lacks outputs or logs of the attempt that has made the results.
func (j *Job) HasPrivate(v *state.View) (bool, error) {
	if !j.isShared || j.Private != nil || j.opening != nil {
		return j.isShared, nil
	}
	made, err := v.Attempt(j.Id, j.ResultsEpoch)
	return hasPrivateLog(made), ignoreNotFound(err)
}

// checkLog fails with ErrPrivateLog if p, who may read the job, does not get a log of an attempt.
func (s *Service) checkLog(v *state.View, p auth.Principal, j *state.Job, a *state.Attempt, name string) error {
	if a == nil || s.ReadsPrivate(p, auth.Job(j)) {
		return nil
	}
	if !s.openingFor(p, j).hasLog(j, a, name) {
		return errLogNotPublic
	}
	logs := a.GetFacts().GetLogs()
	if i := slices.IndexFunc(logs, func(l *command.LogFile) bool { return l.Name == name }); i >= 0 {
		if isPrivateLog(a, logs[i]) {
			return errSecretLog
		}
		return nil
	}

	spec, err := v.Spec(j.Id)
	if err == nil && hasSecrets(spec) && !j.RanElsewhere() { // a live log is not searched
		return errSecretLog
	}
	return err
}

func hasSecrets(spec *state.Spec) bool {
	return slices.ContainsFunc(spec.Parameters, func(p *command.Parameter) bool { return p.Secret })
}

// hideMessage replaces the reason of a reader's own copy of a job, if it can quote a private log.
func (s *Service) hideMessage(v *state.View, p auth.Principal, j *state.Job) {
	if j.Reason == "" && j.Failure == nil || s.ReadsPrivate(p, auth.Job(j)) {
		return
	}
	public := s.openingFor(p, j)
	hasFailedInPublic := public != nil && j.Failure != nil
	if !hasFailedInPublic && (j.Epoch == 0 || !quotesPrivateLog(v, j)) {
		return
	}

	if j.Reason != "" {
		j.Reason = hiddenMessage(public)
	}
	if j.Failure != nil {
		j.Failure.Message = hiddenMessage(public)
	}
}

// quotesPrivateLog looks at all attempts, because the reason of a job that is retried is that of an earlier one.
func quotesPrivateLog(v *state.View, j *state.Job) bool {
	attempts, err := v.Attempts(j.Id)
	return err != nil || slices.ContainsFunc(attempts, func(a *state.Attempt) bool {
		return a.Message != "" && hasPrivateLog(a)
	})
}

// HidesRunningFiles reports whether the reader gets no files of the job while it runs, because none is searched yet,
// or none is public.
func (j *Job) HidesRunningFiles() bool { return j.isShared && hasSecrets(j.Spec) || j.opening != nil }

// HidesRunningFile reports whether the reader does not get a file that the running job has written.
func (j *Job) HidesRunningFile(path string) bool {
	return j.HidesRunningFiles() || j.isShared && isHiddenOutput(j.Definition, path)
}

// hidesProgressText reports whether p, who may read the job, gets only the fraction: no site searches the text.
func (s *Service) hidesProgressText(p auth.Principal, j *state.Job) bool {
	if s.ReadsPrivate(p, auth.Job(j)) {
		return false
	}
	if s.cfg.Guard.IsOnlyPublic(p, j) {
		return true
	}
	var spec *state.Spec
	err := s.cfg.State.View(func(v *state.View) (err error) {
		spec, err = v.Spec(j.Id)
		return err
	})
	return err != nil || hasSecrets(spec)
}

// HidesPrivate reports whether the reader of a sweep needs SharedRow.
func (w *Veil) HidesPrivate() bool { return w != nil && w.hidesPrivate }

// SharedRow returns what all readers by a share or a link get of the results and the reason of a row's job.
func (w *Veil) SharedRow(id string, results *state.Results, reason string) (*state.Results, string, error) {
	err := w.view(func(v *state.View) error {
		j, err := v.JobOrDeleted(id)
		if err != nil {
			return err
		}
		if reason != "" && quotesPrivateLog(v, j) {
			reason = privateMessage
		}
		private, err := w.service.privateOf(v, j, nil)
		if results = private.Shared(results); private != nil && len(results.Values) == 0 && j.Failure == nil {
			reason = privateNote // instead of the notes on the values
		}
		return err
	})
	if errors.Is(err, state.ErrNotFound) {
		return new(state.Results), "", nil
	}
	return results, reason, err
}

// privateCacheBytes limits the cache. A single job can need more.
const privateCacheBytes = 16 << 20

// privateCache spares the read of a manifest for each file that a reader downloads.
type privateCache struct {
	mu    sync.Mutex
	jobs  map[string]*Private
	bytes int
}

func (c *privateCache) get(key string) (_ *Private, isKnown bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	private, isKnown := c.jobs[key]
	return private, isKnown
}

func (c *privateCache) put(key string, private *Private) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.jobs == nil || c.bytes > privateCacheBytes {
		c.jobs, c.bytes = map[string]*Private{}, 0
	}
	c.jobs[key] = private
	c.bytes += 100 + len(key)
	if private != nil {
		c.bytes += 500 + private.bytes
	}
}
