package sweeps

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/jobs"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/setting"
	"consort/shared/sweep"
	"consort/shared/userapi"
	"consort/shared/usertext"
	"consort/shared/uws"
)

// split is the part of a plan whose rows come from the files of a job, directly or through other sweeps. It keeps the
// request, and the leader submits that again when the files exist or have changed. See DESIGN.md.
type split struct {
	Request *userapi.SubmitSweep `json:"request"`         // without secrets
	Links   map[string]string    `json:"links,omitempty"` // what links and names of sweeps in Request have meant
	// Listed has for each job that Request names the job whose files are the rows, and for each sweep its number of rows.
	Listed map[string]string `json:"listed"`

	IsPending bool     `json:"pending,omitempty"` // the rows are not those of Request yet, and must not run
	IsEmpty   bool     `json:"empty,omitempty"`   // the sweep has no rows yet but one placeholder
	Notes     []string `json:"notes,omitempty"`   // warnings from the leader's submit, kept for the owner
}

// unknownFile is the name of the placeholder's row, and of its file.
const unknownFile = "*"

func (s *split) isPending() bool { return s != nil && s.IsPending }
func (s *split) isEmpty() bool   { return s != nil && s.IsEmpty }

// size returns about how many bytes the request has, without building its JSON.
func (s *split) size() (bytes int) {
	if s == nil {
		return 0
	}
	add := func(texts []string) {
		for _, text := range texts {
			bytes += len(text) + 3
		}
	}
	for _, each := range s.Request.Each {
		add(append(slices.Clip(each.Values), each.Text))
	}
	if t := s.Request.Rows; t != nil {
		add(slices.Concat(t.Columns, t.Units, t.Text, t.Others))
		for _, line := range t.Rows {
			add(line.Cells)
		}
	}
	for path, f := range s.Request.Files {
		add(slices.AppendSeq([]string{path, f.ContentType}, maps.Keys(f.Members)))
	}
	return bytes
}

func addFiles(to map[content.File]string, files map[string]userapi.SweepFile) {
	for path, f := range files {
		if addFiles(to, f.Members); f.SHA256 != "" {
			to[content.File{SHA256: f.SHA256, Size: f.Size}] = path
		}
	}
}

// follow notes what the rows were made from. "" means that the source is not ready.
func (s *split) follow(source, listed string) {
	if s.Listed == nil {
		s.Listed = map[string]string{}
	}
	s.Listed[source], s.IsPending = listed, s.IsPending || listed == ""
}

// followSweep is for a sweep that gives inputs row by row. ref is its name and result.
func (e *expansion) followSweep(ref string, source *outline) {
	_, result, _ := strings.Cut(ref, "/")
	e.split.Links[definition.SweepScheme+ref] = definition.SweepScheme + source.Record.Id + "/" + result
	if source.plan.Split != nil {
		listed, _ := source.listed()
		e.split.follow(source.Record.Id, listed)
	}
}

// listed is jobs.Service.Awaited for the rows of a sweep.
func (o *outline) listed() (rows, failure string) {
	switch {
	case !o.plan.Split.isPending():
		return strconv.Itoa(o.Len()), ""
	case uws.Phase(o.current(0).GetPhase()).Final():
		return "", "the rows of sweep " + o.Record.Name + " have not been created"
	}
	return "", ""
}

// readSplit returns a reference for each file of "each:JOB/RESULT", or nil after a problem.
func (e *expansion) readSplit(ctx context.Context, input, text string) (refs []string, err error) {
	ref := definition.ResultScheme + strings.TrimPrefix(text[len(definition.EachScheme):], definition.ResultScheme)
	id, result, folder, ok := definition.ParseReference(strings.TrimSuffix(ref, "/")).JobResult()
	paths, problem := []string(nil), "write each:JOB/RESULT"
	if ok && !e.definition.Input(input).Takes(definition.FromJob) {
		problem = "this input does not take results of jobs"
	} else if ok {
		paths, problem, err = e.listSplit(ctx, id, result, folder)
	}
	if problem != "" {
		e.add(input, text, problem)
	}
	for _, path := range paths {
		refs = append(refs, definition.ResultScheme+id+"/"+result+"/"+path)
	}
	return refs, err
}

func (e *expansion) listSplit(ctx context.Context, id, result, folder string) (paths []string, problem string, _ error) {
	service := e.service.cfg.Jobs
	j, err := service.Get(ctx, e.caller, "", id)
	if errors.Is(err, command.ErrNotFound) || errors.Is(err, auth.ErrForbidden) && !auth.IsLapsed(err) {
		return nil, "there is no job " + id + " that you may read", nil
	} else if err != nil {
		return nil, "", err
	}
	if j.Definition.Output(result) == nil && result != "result" {
		return nil, fmt.Sprintf("%s does not produce a result %q", script.ShownNameOf(j.Definition), result), nil
	}
	completed, failure, err := service.Awaited(e.caller, id)
	if err != nil || failure != "" {
		return nil, failure, err
	}
	if e.split.follow(id, completed); completed == "" {
		return []string{unknownFile}, "", nil
	}

	if j, err = service.Get(ctx, e.caller, "", completed); err != nil {
		return nil, "", err
	}
	if out := j.Output(result); out != nil && !out.Collection {
		return nil, fmt.Sprintf("the result is a single file, so it cannot be split into rows; give it to all "+
			"rows as consort:%s/%s", id, result), nil
	} else if out != nil {
		listing, err := service.Listing(ctx, j, out)
		if err != nil || !e.take(jobs.MemberMemory*len(listing.Files)) {
			return nil, "", cmp.Or(err, e.stopped)
		}
		paths = itemsOf(listing, folder)
	}
	if paths == nil {
		problem = fmt.Sprintf("job %s produced no such files", completed)
	}
	return paths, problem, nil
}

// itemsOf returns the files of a collection that are in a folder. A folder that matches the output stays together.
func itemsOf(l *jobs.Listing, folder string) []string {
	if folder != "" {
		folder += "/"
	}
	isWhole, found := map[string]bool{}, map[string]bool{}
	for _, path := range l.Folders {
		isWhole[path] = path != l.Root && len(path) > len(folder)
	}
	for _, f := range l.Files {
		path := f.Path
		for i, c := range f.Path {
			if c == '/' && isWhole[f.Path[:i+1]] {
				path = f.Path[:i]
				break
			}
		}
		if strings.HasPrefix(path, folder) {
			found[path] = true
		}
	}
	return slices.SortedFunc(maps.Keys(found), sweep.CompareNames)
}

// addSplit lets a plan keep its request, if the leader may have to repeat it.
func (e *expansion) addSplit(p *plan, r *userapi.SubmitSweep) {
	if e.split.Listed == nil {
		return
	}
	kept := &userapi.SubmitSweep{
		Name: r.Name, Definition: e.definition.Name, Values: maps.Clone(r.Values), Settings: maps.Clone(r.Settings),
		Rows: r.Rows, Pair: r.Pair, Files: maps.Clone(r.Files), Reuse: r.Reuse, OnlyFirst: r.OnlyFirst, Replace: true,
	}
	for _, each := range r.Each {
		each.Text = cmp.Or(e.split.Links[usertext.Trim(each.Text)], each.Text)
		kept.Each = append(kept.Each, each)
	}
	maps.DeleteFunc(kept.Values, func(typed string, _ []string) bool {
		_, isSecret := e.secrets[e.name("", typed)]
		return isSecret
	})
	maps.DeleteFunc(kept.Files, func(path string, _ userapi.SweepFile) bool { return e.read[path] == item{} })
	delete(kept.Settings, setting.DestroyField) // the sweep has it

	p.Split = new(e.split)
	if p.Split.Request = kept; p.Split.IsPending {
		p.Split.IsEmpty, p.Rows[0].Name = true, unknownFile
	}
}

// mergePending is merge for a sweep with rows, and a request whose rows are not known yet. The old rows wait for them.
func (m *merger) mergePending(mayReplace bool) error {
	old, pending := m.old.plan, *m.asked.Split
	if err := m.alignColumns(); err != nil {
		return err
	}
	before, _ := json.Marshal(cmp.Or(old.Split, new(split)).Request)
	now, _ := json.Marshal(pending.Request)
	isSame := string(before) == string(now) && m.old.Definition.Version == m.definition.Version
	if !isSame && !mayReplace {
		return fmt.Errorf("%w: the sweep %s already exists, and its rows cannot be compared with files that do "+
			"not exist yet. Use --replace to rerun all rows and the jobs that depend on them, or choose another name",
			ErrDiffers, m.old.Record.Name)
	}

	*m.next, pending.IsEmpty = *old, false
	m.next.Split, m.next.Key, m.next.Settings, m.next.Rows, m.next.Secrets = &pending, m.asked.Key, m.asked.Settings, nil, nil
	for i, r := range old.Rows {
		switch {
		case r.IsSurplus:
			m.addSurplus(r)
		case !isSame:
			m.change.Replaced++
			m.start(r, -1)
		case m.old.Row(i).HasFailed():
			m.change.Again++
			m.start(r, -1)
		default:
			m.keep(r, m.old.Row(i), true)
		}
	}
	return nil
}

// checkSplit refuses rows that come from a job which waits for their own sweep.
func (s *Service) checkSplit(old *Sheet, asked *plan) error {
	if old == nil || !asked.Split.isPending() {
		return nil
	}
	return s.cfg.State.View(func(v *state.View) error {
		downstream, err := v.Downstream(old.Record.Id)
		for source := range asked.Split.Listed {
			if downstream[source] {
				return fmt.Errorf("%w: the rows would come from %s, which itself waits for these rows", command.ErrInvalid, source)
			}
		}
		return err
	})
}

// errNoRows means that the rows of a sweep must wait for the sources of its split.
var errNoRows = errors.New("the rows are not known yet")

// updateSplit makes the rows of a split if its sources have changed. If it returns nil, the present rows can get their
// jobs, which fail if the rows cannot be made.
func (st *starter) updateSplit(ctx context.Context) error {
	split, now := st.sweep.plan.Split, new(split)
	for source := range split.Listed {
		listed, failure, err := st.listedNow(source)
		if err != nil {
			return err
		}
		if failure != "" {
			if split.IsPending && !split.IsEmpty { // other rows fail by their inputs, and then follow a retry
				st.failure = "the rows cannot be created: " + failure
			}
			return nil
		}
		now.follow(source, listed)
	}
	switch {
	case now.IsPending:
		return errNoRows
	case maps.Equal(now.Listed, split.Listed):
		return nil
	}

	r := *split.Request
	r.Values, r.Key = withChange(r.Values, st.secrets), st.sweep.plan.Key
	_, err := st.submit(ctx, st.owner, &r, st.sweep)
	if isFinal(err) || errors.Is(err, ErrDiffers) {
		st.failure = "the rows cannot be created: " + err.Error()
		return nil
	}
	return cmp.Or(err, command.ErrChanged)
}

func (st *starter) listedNow(id string) (listed, failure string, err error) {
	if ids.ValidJob(id) {
		return st.cfg.Jobs.Awaited(st.owner, id)
	}
	source := st.sources[id]
	if source == nil {
		if source, err = st.outline(id); errors.Is(err, command.ErrNotFound) {
			return "", "the sweep that they come from was deleted", nil
		} else if err != nil {
			return "", "", err
		}
	}
	listed, failure = source.listed()
	return listed, failure, nil
}

// waitsFor returns the reason of a sweep whose split is pending.
func (s *split) waitsFor() string {
	for _, source := range slices.Sorted(maps.Keys(s.Listed)) {
		if s.Listed[source] == "" && ids.ValidJob(source) {
			return "its rows will be created when job " + source + " has completed"
		}
	}
	return "its rows will be created when the upstream sweep has its rows"
}

// surplusReason is why a row fails whose file a new split lacks. A sweep cannot lose rows, because others name them by
// their places. If the row stayed completed, a gather would mix the old and the new files.
const surplusReason = "the new collection has no file for this row; gather with --partial, or use a new sweep"

// lacksFile returns a function that reports whether a row has a file which the splits of p do not give.
func (p *plan) lacksFile() func(cells) bool {
	files := map[int]map[string]bool{} // by column
	for column, name := range p.Columns {
		isSplit := func(each userapi.Each) bool {
			return strings.EqualFold(each.Name, name) && strings.HasPrefix(usertext.Trim(each.Text), definition.EachScheme)
		}
		if p.Split != nil && slices.ContainsFunc(p.Split.Request.Each, isSplit) {
			files[column] = map[string]bool{}
			for i := range p.Rows {
				files[column][p.Rows[i].Cells.at(column).Text] = true
			}
		}
	}
	return func(row cells) bool {
		for column, has := range files {
			if !has[row.at(column).Text] {
				return true
			}
		}
		return false
	}
}

func (m *merger) addSurplus(r planRow) {
	if !r.IsSurplus {
		r.IsSurplus, r.Since = true, m.generation
		m.change.Replaced++
	}
	m.next.Rows = append(m.next.Rows, r)
	m.note("rows whose files are missing from the new collection count as failed, so that their old results are " +
		"not gathered")
}
