package jobs

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/definitions"
	"consort/coordinator/shape"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/failpoint"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/setting"
)

// Limits of one job.
const (
	MaxParameters    = state.MaxParameters
	MaxParameterSize = 64 << 10 // bytes, all values of one parameter together
	MaxUploads       = state.MaxInputs
	MaxKey           = 200 // bytes of an Idempotency-Key
)

// Upload is a file that came with a request. It is in the content store.
type Upload struct {
	Name        string // the input it is for
	FileName    string // the name that the client gave
	ContentType string
	Content     content.File  // of a folder: the hash of its list, which is not stored yet, and the size of its files
	Folder      filelist.List // nil for a file
	SameAs      string        // "consort:<job>/…" of a file with this content, which the job gets in its place; may be empty
}

// Request is what a user asks for when creating or changing a job.
type Request struct {
	Parameters map[string][]string // by name, in upper or lower case; also inputs in the form consort:<job>/<result>
	Uploads    []Upload
	setting.Values
	// Unreadable are settings whose text could not be read. They are reported together with all other problems.
	Unreadable []definition.Problem

	// Late is for the job of a row, which is created long after its request. It waits also for a job or sweep that has
	// failed or was replaced, so that it fails, or follows, like the jobs of earlier rows.
	Late bool
	// Row is the name of the job's row in a sweep. Then After is from ExactAfter.
	Row string
	// RowByRow are inputs for which Late does not count, because their sweep follows their sources itself.
	RowByRow []string
	// For is the id of the draft or sweep that the request changes. Its inputs must not wait for that.
	For string
	// UploadsByHash is set if the user has only named the uploads, and may not have the right to read them.
	UploadsByHash bool `json:"-"`
	// AllowsRetracted is the user's consent to retracted inputs.
	AllowsRetracted bool `json:"-"`
	// AllowsRetractedInProject limits that consent to the files of a script's project.
	AllowsRetractedInProject bool `json:"-"`
	// LowersRunLimit accepts a longer run limit than the owner's account allows. The job then gets the allowed one.
	LowersRunLimit bool `json:"-"`

	changed *Job // the job that the request changes, or nil
	isTrial bool // it is only checked, and may stand for the rows of a sweep
}

// CreateRequest asks for a new job.
type CreateRequest struct {
	Definition string // name, or name@version
	Request
	Run bool
	// Reuse gives the job the results of an earlier job with the same request, if there is one that the user may read.
	// Otherwise the job runs. It needs Run.
	Reuse bool
	// Key is the idempotency key, which makes the request safe to repeat: the same key of the same user gives the
	// same job. Empty: each request creates a job.
	Key string
	// Ignored are the names of fields that the request had, but that were left out. The notes of the job name them.
	Ignored []string
	// Sources is a userapi.StoredSources.ID. A request with other sources still counts as the same request.
	Sources string
	// Admit can refuse a correct request that would add a job. It gets the job as Plan returns it. May be nil.
	Admit func(*Job) error
}

// Created is the answer to a CreateRequest.
type Created struct {
	ID         string
	Definition string // canonical name of its list
	Phase      string
	// Earlier is a completed job with the same request that the user may read; nil if none was found, and for drafts.
	Earlier *state.Job
	// Retracted has the identifiers (ent:…) of the input files that are retracted. See Request.AllowsRetracted.
	Retracted []string
	// Doubts are the values that do not fit their xtype, which format 1 accepts, and a run limit that was lowered.
	Doubts []definition.Problem
}

// Create creates a job. It fails with definitions.ErrNotFound, command.ErrInvalid, command.ErrTooLarge or
// command.ErrKeyConflict. One error names all wrong values, and with Run also the missing ones.
func (s *Service) Create(ctx context.Context, p auth.Principal, r CreateRequest) (*Created, error) {
	if err := s.cfg.Guard.Allow(p, auth.CreateJob, auth.Cluster); err != nil {
		return nil, err
	}
	if len(r.Key) > MaxKey {
		return nil, fmt.Errorf("%w: the Idempotency-Key is longer than %d bytes", command.ErrInvalid, MaxKey)
	}
	var hash []byte
	if r.Key != "" {
		err := s.cfg.Guard.CheckKey(p, r.Key)
		if err != nil {
			return nil, err
		}
		if hash, err = s.requestHash(r); err != nil {
			return nil, err
		}
		if made, err := s.findRepeated(ctx, p, r.Key, hash); made != nil || err != nil {
			return made, err
		}
	}
	if r.Reuse && !r.Run {
		return nil, fmt.Errorf(
			"%w: REUSE needs PHASE=RUN: only a job that starts immediately can reuse earlier results", command.ErrInvalid,
		)
	}
	if low, _, err := s.cfg.Files.LowSpace(); err != nil || low {
		return nil, fmt.Errorf("create a job: %w", content.ErrDiskLow)
	}
	body, checked, err := s.prepare(ctx, p, r)
	if err == nil {
		err = s.holdUploadedAgain(ctx, p, r.Uploads)
	}
	if err != nil {
		return nil, err
	}
	retracted, err := s.checkRetracted(p, r.Request, checked, body.Inputs)
	if err != nil {
		return nil, err
	}
	if err := s.checkProjectOf(p, r, body); err != nil {
		return nil, err
	}
	var made *Created
	if r.Reuse && !body.ReuseLater {
		made, err = s.reuse(ctx, p, r.Key, hash, body)
	}
	if made == nil && err == nil && r.Run {
		err = s.checkMonthlyHours(body.Owner)
	}
	if made == nil && err == nil {
		err = s.admit(p, r, body)
	}
	if made == nil && err == nil && r.Run {
		planned := &state.Job{
			Owner: body.Owner, Definition: body.Definition, DefinitionVersion: body.Version, Priority: body.Priority,
			ReuseLater: body.ReuseLater,
		}
		err = s.checkSlurmOptions(ctx, p, planned, &state.Spec{Inputs: body.Inputs, After: body.After})
	}
	if made == nil && err == nil {
		made, err = s.propose(ctx, p, r.Key, hash, body)
	}
	if err != nil {
		return nil, err
	}
	made.Doubts = append(checked.doubts, made.Doubts...)
	made.Retracted = retracted
	return made, nil
}

// admit calls r.Admit, unless the command will be refused for good.
func (s *Service) admit(p auth.Principal, r CreateRequest, body *command.CreateJob) error {
	if r.Admit == nil {
		return nil
	}
	published, err := s.cfg.Definitions.Get(body.Definition + "@" + body.Version)
	if err != nil || published.Closed != "" {
		return err
	}
	planned := s.Plan(p, published, r.Request)
	planned.Spec.Inputs = body.Inputs // links to this server are no URLs any more
	return r.Admit(planned)
}

// Check reports what is wrong with a request, like Create, but creates nothing. Only with complete, missing values are
// wrong. For a correct request it returns Created.Doubts.
func (s *Service) Check(
	ctx context.Context, p auth.Principal, published *definitions.Published, r Request, complete bool,
) (doubts []definition.Problem, err error) {
	if err := s.cfg.Guard.Allow(p, auth.CreateJob, auth.Definition(published.Record.Name)); err != nil {
		return nil, err
	}
	r.isTrial = true
	checked, err := s.check(ctx, p, published.Definition, r, complete)
	if err == nil {
		err = s.checkSigned(ctx, published, r, checked)
	}
	if err != nil {
		return nil, err
	}
	retracted, err := s.checkRetracted(p, r, checked, checked.inputs)
	return append(checked.doubts, RetractionDoubts(retracted)...), err
}

// prepare checks a request and returns the command that creates the job.
func (s *Service) prepare(
	ctx context.Context, p auth.Principal, r CreateRequest,
) (*command.CreateJob, *checked, error) {
	entry, err := s.cfg.Definitions.Find(p, r.Definition)
	if err != nil {
		return nil, nil, err
	}
	d := entry.Definition
	if d.IsPrivate() && !strings.Contains(r.Definition, "@") {
		return nil, nil, fmt.Errorf("%w: each version of a script is a different command, so give the version, as "+
			"in %s",
			command.ErrInvalid, entry.Record.Ref())
	}
	if err := s.cfg.Guard.Allow(p, auth.CreateJob, auth.Definition(d.Name)); err != nil {
		return nil, nil, err
	}
	checked, err := s.check(ctx, p, d, r.Request, r.Run)
	if err == nil {
		err = s.checkSigned(ctx, entry, r.Request, checked)
	}
	if err != nil {
		return nil, nil, err
	}
	if err := s.holdFolders(ctx, p, checked.folders); err != nil {
		return nil, nil, err
	}
	parameters, err := s.encryptSecrets(ctx, checked.parameters)
	if err != nil {
		return nil, nil, err
	}
	parameters, largeValues, err := s.moveLargeValues(ctx, parameters)
	if err != nil {
		return nil, nil, err
	}
	if largeValues != nil {
		checked.inputs = append(checked.inputs, largeValues)
	}
	body := &command.CreateJob{
		Owner:               p.Owner(),
		Definition:          d.Name,
		Version:             d.Version,
		Digest:              entry.Record.Digest,
		Parameters:          parameters,
		Inputs:              checked.inputs,
		Resources:           checked.resources,
		RunLimitSeconds:     seconds(d.Duration.Default),
		MaxRunLimitSeconds:  seconds(d.Duration.Max),
		RetentionSeconds:    seconds(d.Retention.Default),
		MaxRetentionSeconds: seconds(d.Retention.Max),
		Retry:               retryPolicy(d),
		Run:                 r.Run,
		Portals:             s.PortalsOf(p),
		Sources:             r.Sources,
		After:               checked.after,
		CoordinatorVersion:  s.cfg.Version,
	}
	setSettings(body, r.Values)
	body.ForSlurm = r.Row == "" && s.WhyNotForSlurm(d) == ""
	body.IgnoredFields = listIgnored(r.Ignored)
	body.ReuseLater = r.Reuse && (body.After != nil || slices.ContainsFunc(body.Inputs, (*command.Input).IsAwaited))
	return body, checked, nil
}

func (s *Service) propose(
	ctx context.Context, p auth.Principal, key string, hash []byte, body *command.CreateJob,
) (*Created, error) {
	body.Id = ids.NewJob(s.cfg.WallClock())
	result, err := command.Do(ctx, s.cfg.Log, &command.Command{
		Principal: p.Owner(), RequestKey: key, RequestHash: hash,
		Body: &command.Command_CreateJob{CreateJob: body},
	})
	failpoint.Here("coordinator-after-create")
	if err != nil {
		return nil, err
	}
	body.Id = result.Job // that of an earlier job if the request was repeated
	created := &Created{
		ID:         result.Job,
		Definition: body.Definition,
		Phase:      result.Phase,
	}
	if body.Run { // a draft can still change
		created.Earlier = s.findEarlier(p, body, maxEarlierRead)
	}
	return created, nil
}

// orZero returns what p points to, or the zero value if p is nil.
func orZero[T any](p *T) (v T) {
	if p != nil {
		v = *p
	}
	return v
}

func retryPolicy(d *definition.Definition) *command.Retry {
	r := &command.Retry{Max: int32(d.Retry.Max), Lost: d.Retry.Lost}
	if d.IsLeftToSlurm() || d.OwnSite().InPlace != nil {
		r.Lost = command.LostWait
	}
	for _, c := range d.Retry.On {
		r.On = append(r.On, string(c))
	}
	return r
}

// checked is a request whose values are valid.
type checked struct {
	parameters []*command.Parameter // those that the user gave, in canonical form
	inputs     []*command.Input
	after      *command.After
	folders    folderLists
	resources  *command.Resources
	doubts     []definition.Problem
	isScript   bool
}

// check checks the values of a request and finds the files of its inputs. One error names all problems. With
// requireAll, missing values are a problem too.
func (s *Service) check(
	ctx context.Context, p auth.Principal, d *definition.Definition, r Request, requireAll bool,
) (*checked, error) {
	if err := checkSizes(r); err != nil {
		return nil, err
	}
	unused := unusedParts(d, r)
	r, err := s.takeUploads(ctx, p, d, r)
	if err != nil {
		return nil, err
	}
	values, problems := d.Check(r.Parameters, requireAll)
	resolved := map[string][]string{}
	deadLinks, err := s.resolveLinks(ctx, p, d, r.Parameters, resolved)
	if err != nil {
		return nil, err
	}
	references := inputReferences(d, resolved)
	for i, u := range r.Uploads {
		references[u.Name] = append(references[u.Name], definition.Reference{
			Kind: definition.FromUpload, Ref: fmt.Sprint(i), Size: u.Content.Size,
		})
	}
	inputs, found := d.CheckInputs(references, requireAll)
	problems = append(problems, found...)
	needs, found := d.Resources(r.Parameters)
	tooLong, aboutRunLimit := s.checkRunLimit(p.Owner(), d, r)
	problems = slices.Concat(problems, deadLinks, found, r.Unreadable, s.checkSettings(p, r.Values), tooLong)
	if len(problems) > 0 {
		return nil, &InvalidError{problems}
	}
	out := &checked{resources: resources(d, needs), folders: folderLists{}, doubts: d.Doubts(values), isScript: d.Script != nil}
	out.doubts = append(out.doubts, d.LostDigits(r.Parameters)...)
	out.doubts = append(out.doubts, aboutRunLimit...)
	if orZero(r.MoreMemory) && !d.RaisesMemory(r.MoreMemory) {
		out.doubts = append(out.doubts, definition.Problem{
			Name: setting.MoreMemoryField, Why: "has no effect on a job that runs in place or has its own Slurm " +
				"options",
		})
	} else if orZero(r.MoreMemory) && needs.MemoryBytes >= int64(d.Limits.Memory.Max) {
		out.doubts = append(out.doubts, definition.Problem{
			Name: setting.MoreMemoryField, Why: "has no effect: the job already starts with the maximum memory " +
				"that the code allows",
		})
	}
	for v := range values.All() {
		if !v.Default {
			out.parameters = append(
				out.parameters, &command.Parameter{Name: v.Name, Values: v.Values, Secret: v.Secret},
			)
		}
	}
	for _, in := range inputs {
		files, err := s.inputFiles(ctx, p, d, in, r, out.folders)
		if found := problemsOf(err); found != nil {
			problems = append(problems, found...)
			continue
		}
		if err != nil {
			return nil, err
		}
		out.inputs = append(out.inputs, files...)
		if err := checkInputCount(out.inputs); err != nil {
			return nil, err
		}
		mistakes, doubts, err := s.checkSchema(ctx, p, d, d.Input(in.Name), files, r.UploadsByHash)
		if err != nil {
			return nil, err
		}
		problems, out.doubts = append(problems, mistakes...), append(out.doubts, doubts...)
	}
	if len(problems) > 0 {
		return nil, &InvalidError{problems}
	}
	if err := s.checkCycle(ctx, r.For, out.inputs); err != nil {
		return nil, err
	}
	if out.after, err = s.checkAfter(ctx, p, r); err != nil {
		return nil, err
	}
	out.doubts = append(out.doubts, unused...)
	return out, nil
}

// givenInputs returns the names of a request's parameters that are inputs, sorted.
func givenInputs(d *definition.Definition, given map[string][]string) (names []string) {
	for name := range given {
		if d.Input(name) != nil {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// inputReferences returns what a request names as files of each input, without uploads.
func inputReferences(d *definition.Definition, given map[string][]string) map[string][]definition.Reference {
	references := map[string][]definition.Reference{}
	for name, texts := range given {
		if d.Input(name) == nil {
			continue
		}
		for _, text := range texts {
			if text != "" { // an empty file field of a web form
				references[name] = append(references[name], d.Input(name).ParseReference(text))
			}
		}
	}
	return references
}

func checkSizes(r Request) error {
	if len(r.Parameters) > MaxParameters {
		return fmt.Errorf(
			"%w: %d parameters; at most %d are allowed", command.ErrTooLarge, len(r.Parameters), MaxParameters,
		)
	}
	for name, values := range r.Parameters {
		size := 0
		for _, v := range values {
			size += len(v)
		}
		if size > MaxParameterSize {
			return fmt.Errorf(
				"%w: parameter %.60q has %d bytes; at most %d are allowed", command.ErrTooLarge, name, size,
				MaxParameterSize,
			)
		}
	}
	if len(r.Uploads) > MaxUploads {
		return fmt.Errorf("%w: %d files; at most %d are allowed", command.ErrTooLarge, len(r.Uploads), MaxUploads)
	}
	return nil
}

func resources(d *definition.Definition, r definition.Resources) *command.Resources {
	return &command.Resources{
		Nodes: int32(r.Nodes), Tasks: int32(r.Tasks), Cores: int32(r.Cores), Gpus: int32(r.GPUs),
		MemoryBytes: r.MemoryBytes, ScratchBytes: r.ScratchBytes, Network: r.Network,
		ShortestPartSeconds: int64(d.ShortestPart().Seconds()), Features: shape.Features(d),
	}
}
