package studies

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/projectfiles"
	"consort/coordinator/state"
	"consort/coordinator/usage"
	"consort/shared/ids"
	"consort/shared/meter"
	"consort/shared/study"
	"consort/shared/userapi"
	"consort/shared/uws"
)

const (
	jobMemory   = 550 // bytes that a Study keeps of a job, without its values
	stepMemory  = 4 << 10
	maxMissing  = 5 // rows that a step names
	maxWarnings = 50
)

// Study is a userapi.Study with the ids of its jobs.
type Study struct {
	userapi.Study
	// MostFiles is the number of files in the largest record.
	MostFiles int64

	*Service
	caller  auth.Principal
	without []string // as in userapi.StudyQuery
	secrets bool     // likewise
	queue   []string
	stepBy  map[string]*step // by job; nil until it is read
	steps   map[string]*step
	found   []*step
	placed  []*step // as in Steps
	notes   projectNotes
	linked  map[string]bool // contents of the files that have a link
	codes   map[string]userapi.StudyCode
	sent    map[string]sentFile // by SHA-256
	use     usage.Footprint

	joinsPublicRows bool // see Service.Open

	addresses, hidden, counted map[string]bool // counted has jobs whose use is summed, and hashes of inputs
	expired, imported, staying int
	lacksSource                bool  // one of hidden has made an input
	memoryOfFiles              int   // bytes for the files in sent, counted and the projects
	longestLists               int64 // bytes of the lists of one job's folders
}

type step struct {
	userapi.Step
	summary  study.Summary
	members  []*member
	grouper  study.Grouper[projectfiles.File]
	groups   []*group // by the grouper's numbers
	before   []*step  // that it uses
	isPlaced bool

	isSweepPrivate bool // only the rows of this step are public, so Step.Rows stays 0
}

type member struct {
	id         string
	row        uint32
	sources    []source
	project    project
	hasProject bool

	hasOwnSecrets bool
}

// source is a job whose result is in an input.
type source struct{ input, job string }

func (s *Service) newStudy(p auth.Principal) *Study {
	return &Study{
		Study:   userapi.Study{Codes: []userapi.StudyCode{}},
		Service: s, caller: p, stepBy: map[string]*step{}, steps: map[string]*step{}, codes: map[string]userapi.StudyCode{},
		addresses: map[string]bool{}, hidden: map[string]bool{}, counted: map[string]bool{}, sent: map[string]sentFile{},
		linked: map[string]bool{},
		notes: projectNotes{leftOut: map[string]bool{},
			makers: map[string]string{}, untraced: map[string]names{}, unobserved: map[string]int{}},
	}
}

// Memory returns about how many bytes the Study holds while it writes its jobs.
func (w *Study) Memory() int64 {
	return int64(jobMemory*len(w.queue)+stepMemory*len(w.steps)+w.memoryOfFiles) + 3*w.longestLists
}

func (w *Study) enqueue(job string) {
	if _, isKnown := w.stepBy[job]; !isKnown {
		w.stepBy[job], w.queue = nil, append(w.queue, job)
	}
}

func (w *Study) stepOf(id string) *step {
	if w.steps[id] == nil {
		w.steps[id] = &step{Step: userapi.Step{ID: id}}
		w.found = append(w.found, w.steps[id])
	}
	return w.steps[id]
}

func (w *Study) checkSize(steps int) error {
	if len(w.queue) > study.MaxJobs || steps > study.MaxSteps {
		return meter.Limitf("the result depends on more than %d jobs or %d steps, which is the limit; name an "+
			"earlier step", study.MaxJobs, study.MaxSteps)
	}
	return nil
}

func (w *Study) walk(ctx context.Context) error {
	for next := 0; next < len(w.queue); next++ {
		if err := w.checkSize(len(w.steps)); err != nil {
			return err
		}
		if err := w.visit(ctx, w.queue[next]); err != nil {
			return err
		}
	}
	if err := w.warnBehindGaps(ctx); err != nil {
		return err
	}
	if err := w.order(ctx); err != nil {
		return err
	}
	w.Addresses, w.Footprint = slices.Sorted(maps.Keys(w.addresses)), *w.use.View()
	w.Methods, w.BibTeX = study.Methods(&w.Study), study.BibTeX(&w.Study, "", nil)
	if err := w.State.View(w.addWarnings); err != nil {
		return err
	}
	if err := w.State.View(w.warnOfProjects); err != nil {
		return err
	}
	return w.State.View(w.warnOfCopies)
}

// visit adds a job, and counts the memory that the Study keeps of it.
func (w *Study) visit(ctx context.Context, id string) error {
	lists := meter.NewHold(ctx)
	defer lists.Release()
	reserve := lists.Peak()
	if err := w.reserveGathered(id, reserve); err != nil {
		return err
	}

	r, err := w.addJob(id)
	if err != nil || r == nil {
		return err
	}

	before := w.memoryOfFiles
	if err := w.addCode(r, reserve); err != nil {
		return err
	}
	if err := w.addProject(r, reserve); err != nil {
		return err
	}
	if err := w.noteUploads(r, reserve); err != nil {
		return err
	}
	return meter.From(ctx).Take(jobMemory + 20*len(r.Values) + 100*len(r.Inputs) + w.memoryOfFiles - before)
}

// addJob adds what the state has of a job. The record is nil if the caller may not read the job.
func (w *Study) addJob(id string) (added *record, err error) {
	err = w.State.View(func(v *state.View) error {
		r, err := w.read(v, w.caller, id)
		if errors.Is(err, command.ErrNotFound) {
			w.hidden[id] = true
			w.lacksSource = true
			return nil
		} else if err != nil {
			return err
		}

		if err := w.add(v, r); err != nil {
			return err
		}
		added = r
		return w.addUse(v, r)
	})
	return added, err
}

func (w *Study) add(v *state.View, r *record) error {
	s := w.steps[r.job.Sweep]
	if s == nil && r.job.Sweep != "" {
		if sweep, err := v.Sweep(r.job.Sweep); err != nil && !errors.Is(err, state.ErrNotFound) {
			return err
		} else if sweep.IsVisible() && w.Guard.Allow(w.caller, auth.ReadJob, auth.Sweep(sweep)) == nil {
			s = w.stepOf(sweep.Id)
			s.Sweep = sweep.Name
		} else if sweep.IsVisible() && w.joinsPublicRows && r.job.IsOnlyPublic() {
			s = w.stepOf(sweep.Id)
			s.Sweep = sweep.Name // see factsOfSweep
			s.isSweepPrivate = true
		}
	}
	if s == nil {
		s = w.stepOf(r.ID)
	}
	r.member = &member{id: r.ID, row: r.job.RowIndex, hasOwnSecrets: w.secrets && r.hasOwnSecrets()}
	w.stepBy[r.ID] = s
	s.summary.Add(&r.JobRecord)
	for _, in := range r.Inputs {
		if in.URL != "" {
			w.addresses[in.URL] = true
		}
		for _, from := range in.From {
			w.enqueue(from.Job)
			r.member.sources = append(r.member.sources, source{in.Name, from.Job})
		}
	}
	for _, from := range r.goneFrom {
		w.enqueue(from.job)
		r.member.sources = append(r.member.sources, from)
	}
	if names := r.job.IncompleteInputs(); names != nil {
		w.warn("job %s was imported without files of its input %s, so it cannot be run again", r.ID, strings.Join(names, ", "))
	}
	s.addMember(r.member)
	for _, id := range r.hidden {
		w.hidden[id] = true
		w.lacksSource = w.lacksSource || id != cmp.Or(r.ran.ReusedFrom, r.ran.Hidden.ReusedFrom)
	}
	if r.Unfinished {
		w.warn("job %s has not completed", r.ID)
	}
	w.addFiles(r)
	return nil
}

func (s *step) addMember(m *member) {
	if last := len(s.members) - 1; last >= 0 && slices.Equal(m.sources, s.members[last].sources) {
		m.sources = s.members[last].sources // all rows may have gathered the same large sweep
	}
	s.members = append(s.members, m)
}

// addFiles notes how large the files of a job are, and when they expire.
func (w *Study) addFiles(r *record) {
	var files, bytes int64
	ends := []int64{r.job.DestructionUs}
	for _, o := range r.job.Results.GetOutputs() {
		if files += o.Files; o.Stay.IsGone() && !r.Expired {
			w.expired++
		} else if o.Stay.IsUnsent() && !r.Expired {
			w.staying, ends = w.staying+1, append(ends, o.Stay.UntilUs)
		}
	}
	isCharged := !r.Expired && r.Owner == w.caller.Owner()
	var lists int64
	for _, in := range r.job.Spec.Inputs {
		lists += in.Folder.GetListSize()
		if files += in.Folder.GetFiles(); isCharged && !in.Stayed && !w.counted[in.Sha256] {
			bytes, w.counted[in.Sha256] = bytes+in.Size+in.Folder.GetListSize(), true
		}
	}
	w.longestLists = max(w.longestLists, lists)
	if w.MostFiles = max(w.MostFiles, files); isCharged {
		w.Bytes += bytes + r.job.ResultBytes
	}
	if end := state.Time(slices.Min(ends)); r.Expired {
		w.expired++
	} else if !end.IsZero() && (w.Expires.IsZero() || end.Before(w.Expires)) {
		w.Expires = end
	}
}

func (w *Study) addUse(v *state.View, r *record) error {
	if r.ran.RanElsewhere() {
		w.imported++
	}
	if w.counted[r.ran.Id] {
		return nil
	}
	w.counted[r.ran.Id] = true
	if r.ran.Epoch == 1 { // most jobs; their attempt is read already
		w.use.Add([]*state.Attempt{r.ran.Attempt})
		return nil
	}
	attempts, err := v.Attempts(r.ran.Id)
	w.use.Add(attempts)
	return err
}

func (w *Study) addCode(r *record, reserve reserveFunc) error {
	if _, isKnown := w.codes[r.Code]; isKnown {
		return nil
	}
	d := r.code
	rule := w.Accounts.Access(state.Restricted{Kind: command.SetAccess_DEFINITION, Name: d.Name})
	isOwn := ids.IsScriptOf(d.Name, w.caller.Owner())
	c := userapi.StudyCode{Ref: r.Code, Digest: d.Digest, Credit: study.CreditOf(r.job.Definition), Job: r.ID}
	if w.Definitions.MayReadSource(w.caller, d.Name, d.Version) {
		c.Restricted = rule.IsRestricted() || d.IsDraft() || ids.IsScript(d.Name) && !isOwn
		c.NoPackages, c.NoFolder = d.LacksPackages(), r.job.Definition.Script != nil && len(d.Folder) == 0
		for _, f := range d.Files {
			c.Files = append(c.Files, userapi.DefinitionFile{Path: f.Path, SHA256: f.Sha256, Size: f.Size})
		}
		if err := w.addDependencies(&c, d, r.job.Definition, reserve); err != nil {
			return err
		}
	}
	if w.codes[r.Code] = c; d.Notice() != "" {
		w.warn("%s", d.Notice())
	}
	if !isOwn {
		return nil
	}
	files, err := w.filesOfCode(d, r.job.Definition, reserve)
	for _, f := range files {
		if !w.counted[f.SHA256] {
			w.counted[strings.Clone(f.SHA256)] = true // a part of the list would keep all of it in memory
			w.Bytes += f.Size
			w.memoryOfFiles += fileMemory
		}
	}
	return err
}

// findMissing names the rows of a sweep that the study lacks, those that have not completed first.
func (w *Study) findMissing(ctx context.Context, s *step) error {
	if s.Sweep == "" || s.isSweepPrivate {
		return nil
	}
	defer meter.From(ctx).Scope()()
	rows, err := w.Sweeps.OpenRoster(ctx, w.caller, s.ID)
	if err != nil {
		return err
	}
	var failed, others []string
	replaced := 0
	for i := range rows.Len() {
		_, isUsed := slices.BinarySearchFunc(s.members, uint32(i), func(m *member, row uint32) int { return cmp.Compare(m.row, row) })
		switch job, phase := rows.Job(i); {
		case isUsed && w.stepBy[job] == nil:
			replaced++
		case isUsed:
		case phase != uws.Completed:
			failed = append(failed, fmt.Sprintf("%s (%s)", study.WithoutKeys(rows.Name(i)), phase))
		case job == "":
			failed = append(failed, study.WithoutKeys(rows.Name(i))+" (deleted)")
		default:
			others = append(others, study.WithoutKeys(rows.Name(i))+" (not used)")
		}
	}
	s.Rows, s.Unused = rows.Len(), len(failed)+len(others)
	if s.Missing = slices.Clone(append(failed, others...)[:min(s.Unused, maxMissing)]); replaced > 0 {
		w.warn("sweep %s has newer jobs for %s; this provenance describes the earlier jobs, whose results were used",
			s.Sweep, study.Count(replaced, "row"))
	}
	return nil
}

func (w *Study) warn(format string, args ...any) {
	if len(w.Warnings) < maxWarnings {
		w.Warnings = append(w.Warnings, study.WithoutKeys(fmt.Sprintf(format, args...)))
	} else if len(w.Warnings) == maxWarnings {
		w.Warnings = append(w.Warnings, "further warnings are left out")
	}
}

// addGap warns that a step is known to be missing.
func (w *Study) addGap(format string, args ...any) {
	w.warn(format, args...)
	if len(w.Gaps) < maxWarnings {
		w.Gaps = append(w.Gaps, study.WithoutKeys(fmt.Sprintf(format, args...)))
	}
}

func (w *Study) addWarnings(v *state.View) error {
	w.ClusterID, w.Authority = v.Cluster()
	const leftOut = "jobs or sweeps that are deleted, or that you may not read, are left out together with all " +
		"their upstream jobs: %d"
	if w.lacksSource {
		w.addGap(leftOut, len(w.hidden))
	} else if len(w.hidden) > 0 {
		w.warn(leftOut, len(w.hidden))
	}
	if w.expired > 0 {
		w.warn("files of %s have expired", study.Count(w.expired, "job"))
	}
	if w.imported > 0 {
		w.warn("imported jobs have no signature and no core hours: %d", w.imported)
	}
	return v.EachRetraction(func(r *state.Retraction) error {
		if job, result, _ := strings.Cut(r.Entity, ".r."); w.stepBy[job] != nil && r.WithdrawnUs == 0 {
			w.warn("result %s of job %s is retracted: %s", result, job, r.Reason)
		}
		return nil
	})
}
