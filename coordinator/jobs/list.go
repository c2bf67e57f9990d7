package jobs

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/userapi"
)

const (
	defaultPage = 50
	maxSearch   = 256 // bytes
)

// Query selects jobs for List and Page.
type Query struct {
	Definition    string          // name of the list, or the file of a script; empty: all
	Phases        []string        // the union of these; none: every phase but ARCHIVED; a full id in Search finds any job
	Version       string          // of the definition; empty: all
	After, Before time.Time       // of the creation
	Label         string          // the whole label; * matches any text
	Input         string          // the file name of an input, or the name of the input; * matches any text
	Parameters    []userapi.Field // values that the job has, also by default
	Site          string          // of the newest attempt; empty: all
	// Owner selects the jobs of one owner, for operators. Others see only their own jobs. Empty: all that the user may see.
	Owner string
	// Shared selects the jobs of other owners that are shared with the user or a group of the user, instead of those that
	// the user owns. Links do not count.
	Shared bool
	// Search has words. A job matches if each is the start of a word in its label, in the name of its definition or in the
	// file name of an input, or, with at least 8 characters, the start of its id or of the SHA-256 of an input or result.
	// Inputs of Shared jobs are not searched.
	Search string
	// WithoutRows and Sweeps are those of state.ListQuery. Together they make a sweep one entry of a Page.
	WithoutRows, Sweeps bool

	Limit  int // List: 0 is all. Page: 0 is 50
	Cursor string

	scriptFile string // set by selectScripts
}

// CheckSize refuses texts that are too long for a search.
func (q *Query) CheckSize() error {
	if max(len(q.Search), len(q.Label), len(q.Input)) > maxSearch {
		return fmt.Errorf("%w: the search has more than %d bytes", command.ErrInvalid, maxSearch)
	}
	return nil
}

// stateQuery returns the query for the jobs that p may see. none is true if there cannot be any.
func (s *Service) stateQuery(p auth.Principal, q *Query) (query state.ListQuery, none bool, err error) {
	if err := s.cfg.Guard.Allow(p, auth.ListJobs, auth.Cluster); err != nil {
		return query, false, err
	}
	if err := q.CheckSize(); err != nil {
		return query, false, err
	}
	readsAll := s.cfg.Guard.Allow(p, auth.ListAllJobs, auth.Cluster) == nil
	query = state.ListQuery{
		AllOwners:  readsAll && q.Owner == "",
		Owner:      p.Owner(),
		Definition: q.Definition,
		Site:       q.Site,
		Search:     q.Search,
		Phases:     q.Phases,
		Limit:      q.Limit,
		Cursor:     q.Cursor,
	}
	query.WithoutRows, query.Sweeps = q.WithoutRows, q.Sweeps
	query.OnlyDefinitions = s.cfg.Guard.Codes(p)
	if readsAll && q.Owner != "" {
		query.Owner = q.Owner
	}
	if !q.After.IsZero() {
		query.AfterUs = q.After.UnixMicro()
	}
	if !q.Before.IsZero() {
		query.BeforeUs = max(1, q.Before.UnixMicro())
	}
	if err := s.selectScripts(p, q, &query); err != nil {
		return query, false, err
	}
	query.LabelStart, _, _ = strings.Cut(q.Label, "*")
	if q.Shared {
		query.AllOwners, query.Owner, query.SharedWith = false, p.Owner(), s.cfg.Guard.ReaderNames(p)
		return query, len(query.SharedWith) == 0, nil
	}
	return query, q.Owner != "" && q.Owner != query.Owner || s.cfg.Guard.IsGuest(p), nil
}

// List calls yield for each job that p may see, newest first, until yield returns an error.
func (s *Service) List(ctx context.Context, p auth.Principal, q Query, yield func(*state.Job) error) error {
	query, none, err := s.stateQuery(p, &q)
	if none || err != nil {
		return err
	}
	return s.view(ctx, func(v *state.View) error {
		query.Filter = s.filter(v, p, &q)
		query.ShownLabel = s.shownLabels(v, p)
		query.ShownInputs = s.shownInputs(v, p)
		query.Scripts = s.newProjectSearch(v, p, &query)
		for j, err := range v.List(query) {
			if err != nil {
				return err
			}
			if err := yield(s.veiled(v, p, j)); err != nil {
				return err
			}
		}
		return nil
	})
}

// Page returns one page of the jobs that p may see, newest first. Its cost is limited, however many jobs there are. So a
// page of a search can be short or empty although Next is set; the next page continues the search.
func (s *Service) Page(ctx context.Context, p auth.Principal, q Query) (*state.JobPage, error) {
	if q.Limit <= 0 {
		q.Limit = defaultPage
	}
	page := new(state.JobPage)
	query, none, err := s.stateQuery(p, &q)
	if none || err != nil {
		return page, err
	}
	err = s.view(ctx, func(v *state.View) (err error) {
		query.Filter = s.filter(v, p, &q)
		query.ShownLabel = s.shownLabels(v, p)
		query.ShownInputs = s.shownInputs(v, p)
		query.Scripts = s.newProjectSearch(v, p, &query)
		if page, err = v.Page(query); err != nil {
			return err
		}
		page.Sweeps = slices.DeleteFunc(page.Sweeps, func(r *state.Sweep) bool {
			return s.isOtherScript(&q, r.Definition, r.DefinitionVersion)
		})
		for i, j := range page.Jobs {
			page.Jobs[i] = s.veiled(v, p, j)
		}
		return nil
	})
	return page, err
}

// Counts returns how many jobs that p may see are in each phase, without archived ones. Phases without jobs are missing.
// A sweep counts with its rows, in place of their jobs. With an owner, it counts only the jobs of this owner. Jobs are
// not counted by code, so a token that is limited to codes gets no counts.
func (s *Service) Counts(ctx context.Context, p auth.Principal, owner string) (map[string]int, error) {
	counts := map[string]int{}
	query, none, err := s.stateQuery(p, &Query{Owner: owner})
	if none || err != nil || query.OnlyDefinitions != nil {
		return counts, err
	}
	err = s.view(ctx, func(v *state.View) error {
		counts = v.CountListed(query)
		return nil
	})
	return counts, err
}
