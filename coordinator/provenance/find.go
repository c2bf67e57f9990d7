package provenance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/state"
	"consort/shared/ids"
	"consort/shared/prov"
)

// Page is a part of a list. Next is the cursor of the next page, or "" at the end. A page may have fewer items than
// requested, or none, although another one follows.
type Page[T any] struct {
	Items []T
	Next  string
}

// Use is a job that used a file, with the role of the file in the job.
type Use struct {
	Node
	Role string
}

// MaxPage is the largest number of items of a page.
const MaxPage = 1000

// defaultPage is the number of items if none is requested.
const defaultPage = 100

func pageSize(requested int) int {
	if requested <= 0 {
		return defaultPage
	}
	return min(requested, MaxPage)
}

// JobsUsing lists the jobs that used an entity, the newest first. Jobs that p may not read are redacted.
func (s *Service) JobsUsing(
	ctx context.Context, p auth.Principal, entity, cursor string, limit int,
) (*Page[Use], error) {
	page := new(Page[Use])
	err := s.view(ctx, func(v *state.View) error {
		t, err := s.findFileTarget(v, p, entity)
		if err != nil {
			return err
		}
		queryKey := newQueryKey("users", t.name)
		from, err := s.openCursor(queryKey, cursor)
		if err != nil {
			return err
		}

		byScripts, err := s.newUseFinder(v, p, nil).listUses(t.name)
		if err != nil {
			return err
		}
		uses, next, err := v.UsesWith(byScripts, t.name, from, pageSize(limit))
		if err != nil {
			return err
		}
		for _, u := range uses {
			use, err := s.newUse(v, p, u)
			if err != nil {
				return err
			}
			page.Items = append(page.Items, *use)
		}

		page.Next = s.sealCursor(queryKey, next)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return page, nil
}

// findFileTarget is findTarget for the id of a file.
func (s *Service) findFileTarget(v *state.View, p auth.Principal, entity string) (target, error) {
	t, err := s.findTarget(v, p, entity)
	if err == nil && t.kind != fileNode {
		err = &InvalidError{
			Parameter: "entity", Value: entity, Problem: "is not a file; the ids of files begin with ent:",
		}
	}
	return t, err
}

func (s *Service) newUse(v *state.View, p auth.Principal, u state.Use) (*Use, error) {
	job, err := v.JobOrDeleted(u.Job)
	if err != nil {
		return nil, fmt.Errorf("read job %s: %w", u.Job, err)
	}

	n := node{jobNode, u.Job}
	if !s.mayFind(p, job) {
		return &Use{Node: Node{ID: s.redactedID(p, n).String(), Kind: KindRedacted}}, nil
	}
	return &Use{Node: Node{ID: n.qname().String(), Kind: KindJob, Job: s.newJobInfo(p, job)}, Role: u.Role}, nil
}

// JobFilter selects jobs. An empty field matches all jobs.
type JobFilter struct {
	Definition, Version string // Version requires Definition
	Image               string // digest of the container image
	Software            string // name@version of a program that ran
	Parameter, Value    string // require Definition
	Site, Owner         string
	Since, Until        time.Time // time of creation
}

// FindJobs lists the ended jobs that match a filter and that p may read, the newest first.
func (s *Service) FindJobs(
	ctx context.Context, p auth.Principal, f JobFilter, cursor string, limit int,
) (*Page[JobInfo], error) {
	page := new(Page[JobInfo])
	err := s.forEachJob(ctx, p, f, cursor, limit, &page.Next, func(_ *state.View, j *state.Job) error {
		page.Items = append(page.Items, *s.newJobInfo(p, j))
		return nil
	})
	if err != nil {
		return nil, err
	}
	return page, nil
}

// forEachJob calls fn for one page of the ended jobs that match a filter and that p may read. It sets next to the
// cursor of the next page.
func (s *Service) forEachJob(
	ctx context.Context, p auth.Principal, f JobFilter, cursor string, limit int, next *string,
	fn func(*state.View, *state.Job) error,
) error {
	if err := f.validate(); err != nil {
		return err
	}
	queryKey := newQueryKey("jobs", f)
	position, err := s.openCursor(queryKey, cursor)
	if err != nil {
		return err
	}
	property, values, err := f.chooseIndex(p, s.readsAll(p))
	if err != nil {
		return err
	}

	return s.view(ctx, func(v *state.View) error {
		lists, software := [][]string{values}, [][]string(nil)
		if f.Software != "" {
			if software, err = s.softwareWith(v, f.Software); err != nil {
				return err
			}
		}
		if property == state.BySoftware {
			lists = software
		}
		count := 0
		for read := 0; read < maxScannedJobs; {
			// Reads at most what the page has room for, so that the next page begins after the last job read.
			found, after, err := v.SearchAny(property, lists, position, pageSize(limit)-count)
			if err != nil {
				return err
			}
			read += len(found) + 1
			for _, one := range found {
				j, err := s.matchJob(v, p, f, software, one)
				if err != nil {
					return err
				}
				if j == nil {
					continue
				}
				count++
				if err := fn(v, j); err != nil {
					return err
				}
			}
			if position = after; after == nil || count == pageSize(limit) || f.isBeforeSince(found) {
				break
			}
		}
		*next = s.sealCursor(queryKey, position)
		return nil
	})
}

// maxScannedJobs limits how many jobs are read for one page.
const maxScannedJobs = 20_000

func (f *JobFilter) validate() error {
	switch {
	case f.Version != "" && f.Definition == "":
		return &InvalidError{Parameter: "version", Value: f.Version, Problem: "requires a definition"}
	case f.Version != "" && !ids.ValidStoredVersion(f.Version):
		return &InvalidError{Parameter: "version", Value: f.Version, Problem: "is not of the form 1, 1.2 or 1.2.3"}
	case f.Parameter != "" && f.Definition == "":
		return &InvalidError{Parameter: "parameter", Value: f.Parameter, Problem: "requires a definition"}
	case f.Value != "" && f.Parameter == "":
		return &InvalidError{Parameter: "value", Value: f.Value, Problem: "requires a parameter"}
	case f.Software != "" && !strings.Contains(f.Software, "@"):
		return &InvalidError{Parameter: "software", Value: f.Software, Problem: "is not of the form name@version"}
	}
	return nil
}

// chooseIndex returns the index that probably lists the fewest jobs, and the key in it.
func (f *JobFilter) chooseIndex(p auth.Principal, readsAll bool) (state.SearchProperty, []string, error) {
	name, version, _ := strings.Cut(f.Software, "@")
	owner := f.Owner
	if owner == anonymous {
		owner = ""
	}
	switch {
	case f.Parameter != "":
		return state.ByParameter, []string{f.Definition, f.Parameter, f.Value}, nil
	case f.Image != "":
		return state.ByImage, []string{f.Image}, nil
	case f.Software != "":
		return state.BySoftware, []string{name, version}, nil
	case f.Owner != "":
		return state.ByOwner, []string{owner}, nil
	case !readsAll: // may read only own jobs
		return state.ByOwner, []string{p.Owner()}, nil
	case f.Version != "":
		return state.ByDefinition, []string{f.Definition + "@" + f.Version}, nil
	case f.Site != "":
		return state.BySite, []string{f.Site}, nil
	case f.Definition != "":
		return state.ByDefinition, []string{f.Definition}, nil
	}
	return 0, nil, f.noIndexError()
}

// noIndexError is returned for a filter that no index supports.
func (f *JobFilter) noIndexError() error {
	e := &InvalidError{Parameter: "filter", Problem: "needs one more criterion to narrow the search",
		Allowed: []string{"definition", "image", "software", "definition, parameter and value", "site", "owner"}}
	switch {
	case !f.Since.IsZero():
		e.Parameter, e.Value = "since", f.Since.UTC().Format(time.RFC3339)
	case !f.Until.IsZero():
		e.Parameter, e.Value = "until", f.Until.UTC().Format(time.RFC3339)
	}
	return e
}

// isBeforeSince reports whether all further jobs are older than Since.
func (f *JobFilter) isBeforeSince(found []state.FoundJob) bool {
	n := len(found)
	return n > 0 && !f.Since.IsZero() && state.Time(found[n-1].CreatedUs).Before(f.Since)
}

// matchJob reads a found job, and returns nil if it does not match the filter. The index checked one criterion only.
func (s *Service) matchJob(
	v *state.View, p auth.Principal, f JobFilter, software [][]string, found state.FoundJob,
) (*state.Job, error) {
	created := state.Time(found.CreatedUs)
	if !f.Since.IsZero() && created.Before(f.Since) || !f.Until.IsZero() && created.After(f.Until) {
		return nil, nil
	}

	j, err := s.foundJob(v, p, found.Job)
	if errors.Is(err, ErrNotFound) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	switch {
	case f.Definition != "" && j.Definition != f.Definition,
		f.Version != "" && j.DefinitionVersion != f.Version,
		f.Owner != "" && j.Owner != f.Owner && !(f.Owner == anonymous && j.Owner == ""):
		return nil, nil
	}
	if f.Site == "" && f.Image == "" && f.Software == "" {
		return j, nil
	}

	attempts, err := v.Attempts(j.Id)
	if err != nil || !f.matchesAttempts(attempts, software) {
		return nil, err
	}
	return j, nil
}

// matchesAttempts reports whether the attempts of a job match site, image and software.
func (f *JobFilter) matchesAttempts(attempts []*state.Attempt, wanted [][]string) bool {
	site, image, software := f.Site == "", f.Image == "", f.Software == ""
	for _, a := range attempts {
		site = site || a.Site == f.Site
		image = image || a.GetFacts().GetImage() == f.Image
		for _, s := range a.GetFacts().GetSoftware() {
			software = software ||
				slices.ContainsFunc(wanted, func(w []string) bool { return w[0] == s.Name && w[1] == s.Version })
		}
	}
	return site && image && software
}

// Resolved is the node that an id refers to.
type Resolved struct {
	Node prov.QName
	// List and Job name the job whose document describes the node. They are empty for content, agents and definitions,
	// which the documents of many jobs describe.
	List, Job string
}

// Resolve finds the node that an id refers to. Query.IDs lists the forms of ids.
func (s *Service) Resolve(ctx context.Context, p auth.Principal, id string) (*Resolved, error) {
	r := new(Resolved)
	err := s.view(ctx, func(v *state.View) error {
		t, err := s.findTarget(v, p, id)
		if err != nil {
			return err
		}
		r.Node = t.id
		switch t.kind {
		case jobNode:
			r.Job = t.name
		case fileNode:
			f, err := s.findFile(v, p, t.name)
			if err != nil {
				return err
			}
			r.Job = f.viaJob
		default:
			return nil
		}

		j, err := v.Job(r.Job)
		if err != nil {
			return err
		}
		r.List = j.Definition
		return nil
	})
	if err != nil {
		return nil, err
	}
	return r, nil
}
