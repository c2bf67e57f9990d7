package studies

import (
	"cmp"
	"context"
	"crypto/ed25519"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/siteapi"
	"consort/shared/study"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// record is a userapi.JobRecord while it is made. Until complete, it lacks lists of files and the signature.
type record struct {
	userapi.JobRecord
	service  *Service
	caller   auth.Principal
	job      *jobs.Job
	ran      *jobs.Job // job, or the one whose results it has reused
	member   *member   // while the Study is made
	code     *state.Definition
	inputs   []*command.Input // of job, in the order of Inputs
	places   [][]int          // for each of Inputs and of its sources, the place among the gathered rows
	hidden   []string         // sources that the caller may not read
	goneFrom []source         // the makers of the job's GoneInputs
	keys     []string         // of Inputs, to find those that the next job has again
}

// readable fails with command.ErrNotFound unless p may read a job.
func (s *Service) readable(v *state.View, p auth.Principal, id string) error {
	j, err := v.Job(id)
	if errors.Is(err, state.ErrNotFound) || err == nil && (j.Deleted || s.Guard.Allow(p, auth.ReadJob, auth.Job(j)) != nil) {
		hidden := fmt.Errorf("%w: there is no job %.40q that you may read", command.ErrNotFound, id)
		return s.Guard.Refuse(p, hidden, func(renewed auth.Principal) bool { return s.readable(v, renewed, id) == nil })
	}
	return err
}

func (s *Service) readJob(v *state.View, p auth.Principal, id string) (*jobs.Job, error) {
	if err := s.readable(v, p, id); err != nil {
		return nil, err
	}
	return s.Jobs.GetInView(v, p, id)
}

func (s *Service) read(v *state.View, p auth.Principal, id string) (*record, error) {
	j, err := s.readJob(v, p, id)
	if err != nil {
		return nil, err
	}
	r := &record{service: s, caller: p, job: j, ran: j, JobRecord: userapi.JobRecord{
		ID: j.Id, Row: study.WithoutKeys(j.Row), Owner: j.Owner, Code: j.Job.Definition + "@" + j.DefinitionVersion,
		Unfinished: isUnfinished(j), Expired: uws.Phase(j.Phase) == uws.Archived,
	}}
	for r.ran.ReusedFrom != "" && r.mayRead(v, r.ran.ReusedFrom) {
		if r.ran, err = s.Jobs.GetInView(v, p, r.ran.ReusedFrom); err != nil {
			return nil, err
		}
		r.ReusedFrom = r.ran.Id
	}
	if original := r.ran.Hidden.ReusedFrom; original != "" {
		r.hidden = append(r.hidden, original)
	}
	if r.code, err = v.Definition(j.Job.Definition, j.DefinitionVersion); err != nil {
		return nil, err
	}

	public := r.ran.WithoutKeys()
	lease := shape.Request(r.ran.Job, public.Spec, r.code)
	r.Created, r.Started, r.Ended = lease.Created, state.Time(r.ran.StartedUs), state.Time(r.ran.EndedUs)
	r.Site, r.Label, r.RunLimit = r.ran.Site, study.WithoutKeys(public.Label), r.ran.RunLimitSeconds
	r.Resources, r.Values = lease.Resources, lease.Parameters
	for value := range r.ran.Values.All() {
		if !value.Secret && !slices.ContainsFunc(r.Values, func(p siteapi.Parameter) bool { return p.Name == value.Name }) {
			r.Defaults = append(r.Defaults, siteapi.Parameter{Name: value.Name, Values: value.Values})
		}
	}
	r.Redacted = public.Hidden.Keys
	r.removeKeys(r.Defaults)
	if r.removeKeys(r.Values); r.Redacted && r.Row != "" { // a row is named after its values
		r.Row, r.Label = fmt.Sprint(j.RowIndex+1), ""
	}
	return r, r.readInputs(v)
}

func isUnfinished(j *jobs.Job) bool { return j.Results == nil || j.Incomplete }

func (r *record) mayRead(v *state.View, source string) bool {
	if r.service.readable(v, r.caller, source) != nil {
		r.hidden = append(r.hidden, source)
		return false
	}
	return true
}

func (r *record) removeKeys(all []siteapi.Parameter) {
	for i, p := range all {
		all[i].Values = nil
		for _, text := range p.Values {
			public := study.WithoutKeys(text)
			all[i].Values, r.Redacted = append(all[i].Values, public), r.Redacted || public != text
		}
	}
}

func (r *record) readInputs(v *state.View) error {
	gathered, err := v.Gathered(r.ID, r.job.Spec)
	if err != nil {
		return err
	}
	for _, in := range r.job.Hidden.Inputs {
		r.hidden = append(r.hidden, cmp.Or(in.Gathering.GetSweep(), in.FromJob))
	}
	own := slices.Clone(r.job.Spec.Inputs)
	for n, signed := range r.ran.Spec.Inputs { // a job that is reused has the same files, but not the same sources
		i := slices.IndexFunc(own, func(in *command.Input) bool { return in.Name == signed.Name })
		if i < 0 {
			continue
		}
		in := own[i]
		own = slices.Delete(own, i, i+1)
		made := userapi.RecordInput{
			Name: in.Name, FileName: cmp.Or(signed.FileName, in.FileName), SHA256: in.Sha256, Size: in.Size, URL: in.Url,
			Stayed: in.Stayed, IsList: in.Folder != nil, Withheld: !r.job.MayOpen(in),
		}
		if in.Source == command.Input_URL {
			r.addFetched(&made, n)
		}
		if study.HasKeys(made.FileName) {
			made.FileName, r.Redacted = study.WithoutKeys(made.FileName), true
		}
		var places []int
		for place, from := range r.sourcesOf(&made, in, gathered) {
			if r.mayRead(v, from.Job) {
				made.From, places = append(made.From, from), append(places, place)
			}
		}
		if in.Source == command.Input_GATHERED {
			made.Sweep = in.Gathering.Sweep
		}
		r.Inputs, r.inputs, r.places = append(r.Inputs, made), append(r.inputs, in), append(r.places, places)
	}
	r.readGoneInputs(v)
	return nil
}

// readGoneInputs adds the inputs without which the job was imported. They have no content, and so no From either.
func (r *record) readGoneInputs(v *state.View) {
	for _, in := range r.job.Hidden.GoneInputs {
		r.hidden = append(r.hidden, in.FromJob)
	}
	for _, in := range r.job.GoneInputs {
		r.Inputs = append(r.Inputs, userapi.RecordInput{Name: in.Name, FileName: study.WithoutKeys(in.FileName)})
		r.inputs, r.places = append(r.inputs, in), append(r.places, nil)
		if in.FromJob != "" && r.mayRead(v, in.FromJob) {
			r.goneFrom = append(r.goneFrom, source{in.Name, in.FromJob})
		}
	}
}

// addFetched adds what the site has found behind the URL of the n-th input.
func (r *record) addFetched(in *userapi.RecordInput, n int) {
	if transfers := r.ran.Attempt.GetFacts().GetTransfers(); n < len(transfers) && transfers[n].Name == in.Name {
		in.SHA256, in.Size = transfers[n].Sha256, transfers[n].Bytes
	}
	if r.Owner == r.caller.Owner() { // others may not know where the owner has logins
		credential, _ := command.CredentialFor(r.service.Accounts.User(r.Owner).GetCredentials(), in.URL)
		in.Private = credential != nil || len(r.job.LinkedCredentials) > 0
	}
	in.Private = in.Private || r.ran.HasKey(n)
}

func (r *record) sourcesOf(made *userapi.RecordInput, in *command.Input, gathered []*command.Input) (all []userapi.RecordSource) {
	if in.FromJob != "" {
		return []userapi.RecordSource{{Job: in.FromJob, Result: in.FromResult}}
	}
	if in.Source != command.Input_GATHERED {
		return nil
	}
	if in.Folder == nil && !r.Expired && r.job.MayOpen(in) {
		if all, err := r.rowsOfTable(made); err == nil {
			return all
		}
	}
	for _, g := range gathered {
		if g.Upload == in.Upload && g.Name == in.Name {
			all = append(all, userapi.RecordSource{Job: g.FromJob, Result: g.FromResult})
		}
	}
	return all
}

// rowsOfTable reads a table, because the state knows only those of its rows that had a file with values.
func (r *record) rowsOfTable(in *userapi.RecordInput) (all []userapi.RecordSource, _ error) {
	f, err := r.service.Files.Open(in.SHA256)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	err = study.EditTable(io.Discard, f, func(row study.Row) error {
		in.Private = in.Private || row.HasKeys()
		if job := row.Cell("job"); row.Cell("phase") == string(uws.Completed) && ids.ValidJob(job) {
			all = append(all, userapi.RecordSource{Job: strings.Clone(job)})
		}
		return nil
	})
	return all, err
}

// complete adds what only a crate needs.
func (r *record) complete(v *state.View, before *record) error {
	for _, note := range r.job.Notes() {
		r.Notes = append(r.Notes, study.WithoutKeys(note))
	}
	for i := range r.Inputs {
		if r.keys = append(r.keys, fmt.Sprint(r.Expired, r.Inputs[i])); r.Inputs[i].IsList && i < len(before.keys) && r.keys[i] == before.keys[i] {
			r.Inputs[i] = userapi.RecordInput{Name: r.Inputs[i].Name, Again: true}
		} else if err := r.addList(i); err != nil {
			return err
		}
	}
	if r.Unfinished {
		return nil
	}
	r.Returned, r.Stays = map[string]string{}, map[string]bool{}
	for _, value := range r.job.Results.Values {
		r.Returned[value.Name] = value.Returned().Text
	}
	for _, o := range r.job.Results.Outputs {
		if o.Stay.IsUnsent() {
			r.Stays[o.Id] = !o.Stay.IsGone() && r.service.Guard.Allow(r.caller, auth.SendResults, auth.Job(r.job.Job)) == nil
		}
	}
	for part, err := range v.ManifestParts(r.ran.Id, r.ran.ResultsEpoch, 0) {
		if err != nil {
			return err
		}
		shared := slices.DeleteFunc(part.Files, r.job.Described().Private.Has)
		files := make([]userapi.RecordFile, len(shared))
		for i, f := range shared {
			files[i] = userapi.RecordFile{Output: f.Output, Path: f.Path, SHA256: f.Sha256, Size: f.Size, ContentType: f.ContentType}
			files[i].Withheld = r.job.Private.Has(f)
		}
		r.Results = append(r.Results, files)
	}
	r.hideKeysInResults()
	return r.addSignature(v)
}

// hideKeysInResults renames files such as "m31.fits?token=abc", as wget saves them. The signature covers the names, so
// the record loses it.
func (r *record) hideKeysInResults() {
	uses := map[string]int{}
	for _, files := range r.Results {
		for i, f := range files {
			if !study.HasKeys(f.Path) {
				continue
			}

			parts := strings.Split(f.Path, "/")
			for n := range parts {
				parts[n] = study.WithoutKeys(parts[n])
			}
			path := strings.Join(parts, "/")

			uses[path]++
			if uses[path] > 1 {
				path = fmt.Sprintf("%s#%d", path, uses[path])
			}
			files[i].Path = path
			r.Redacted = true
		}
	}
}

// listOf returns nil for a single file, and if the list is gone.
func (s *Service) listOf(j *jobs.Job, in *command.Input) (filelist.List, error) {
	if in.Folder == nil {
		return nil, nil
	}
	list, err := s.Jobs.FolderOf(context.Background(), j, in) // the callers have reserved its memory
	if errors.Is(err, command.ErrNotFound) || content.IsUnreadable(err) {
		return nil, nil
	}
	return list, err
}

func (r *record) addList(i int) error {
	in := &r.Inputs[i]
	list, err := r.service.listOf(r.job, r.inputs[i])
	if slices.ContainsFunc(list, func(e filelist.Entry) bool { return study.HasKeys(e.Path) }) {
		return nil
	}
	for _, e := range list {
		in.Files = append(in.Files, userapi.RecordFile{Path: e.Path, SHA256: e.SHA256, Size: e.Size})
	}
	if in.Sweep == "" || len(list) == 0 {
		return err
	}
	if list[0].Path == r.inputs[i].FileName+"/" {
		list = list[1:]
	}
	rows := list.Items() // their names begin with their numbers
	for n, place := range r.places[i] {
		if place >= len(rows) {
			return fmt.Errorf("input %s of job %s has fewer files than the sweep that it gathered has rows", in.Name, r.ID)
		}
		in.From[n].At = rows[place][0].Path
	}
	return nil
}

func (r *record) addSignature(v *state.View) error {
	stored, err := v.Fragment(r.ran.Id, r.ran.ResultsEpoch)
	if err != nil || stored == nil || r.Redacted || len(r.ran.Hidden.Inputs)+len(r.job.Hidden.Inputs) > 0 {
		return err
	}
	if hasPrivate, err := r.ran.HasPrivate(v); err != nil || hasPrivate || r.job.Private != nil {
		return err // it covers the files that the caller does not get
	}
	if !ids.IsScript(r.Code) && !r.service.Guard.MayReadVersion(r.caller, r.code.Name, r.code.Version) {
		return nil // it has the command
	}
	f := stored.Fragment
	if study.HasKeys(strings.ReplaceAll(string(f.Payload), `\u0026`, "&")) {
		return nil
	}
	site, err := v.Site(stored.Site)
	for _, key := range append([][]byte{site.GetPublicKey()}, site.GetFormerKeys()...) {
		if len(key) == ed25519.PublicKeySize && (site.FormerKeys == nil || ed25519.Verify(key, f.Payload, f.Signature)) {
			r.Signed, r.Signature, r.SiteKey = string(f.Payload), f.Signature, key
		}
	}
	if errors.Is(err, state.ErrNotFound) {
		return nil
	}
	return err
}
